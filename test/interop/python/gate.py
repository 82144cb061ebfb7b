"""A hosted store's front door: oauthlib issues and checks tokens, and botocore checks signatures.

Arguments: the URL of a Prometheus, a certificate and its key. Prints its ports for https and http.
"""
import base64, json, ssl, sys, threading, types
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote_plus

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from oauthlib.oauth2 import BackendApplicationServer, RequestValidator

prometheus, cert, key = sys.argv[1:]
hours = 0  # The clock of the tokens, which the test advances.
tokens = {}


class Validator(RequestValidator):
    def authenticate_client(self, request):
        login = base64.b64decode(request.headers.get("Authorization", "")[6:]).decode()
        request.client = types.SimpleNamespace(client_id="quorate")
        return [unquote_plus(each) for each in login.split(":")] == ["quorate", "s3:cr+et &"]

    def validate_grant_type(self, client_id, grant_type, client, request):
        return grant_type == "client_credentials"

    def validate_scopes(self, client_id, scopes, client, request):
        return scopes == ["read", "write"] and "audience=store" in request.body

    def save_bearer_token(self, token, request):
        tokens[token["access_token"]] = hours

    def validate_bearer_token(self, token, scopes, request):
        return tokens.get(token) == hours


issuer = BackendApplicationServer(Validator(), token_expires_in=3600)


class Gate(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def is_signed(self, url, body, service):
        """The key NAME has the secret NAME-secret. Only "role" and "good" may use the store."""
        fields = dict(each.strip(",").split("=") for each in self.headers["Authorization"].split()[1:])
        name = fields["Credential"].split("/")[0]
        headers = {each: self.headers[each] for each in fields["SignedHeaders"].split(";")}
        # With this header, botocore would take our word for the body's hash.
        claimed = headers.pop("x-amz-content-sha256")
        request = AWSRequest(self.command, url, headers, body)
        request.context["timestamp"] = headers["x-amz-date"]
        signer = SigV4Auth(Credentials(name, name + "-secret"), service, "eu-west-1")
        if claimed != signer.payload(request):
            return False
        request.headers["x-amz-content-sha256"] = claimed
        text = signer.string_to_sign(request, signer.canonical_request(request))
        has_session = name != "role" or headers.get("x-amz-security-token") == "session"
        is_allowed = service == "sts" or name in ("role", "good")
        return is_allowed and has_session and signer.signature(text, request) == fields["Signature"]

    def outcome(self, body):
        global hours
        url = f"https://{self.headers['Host']}{self.path}"
        _, door, *rest = self.path.split("/", 2)
        if door == "hour":
            hours += 1
            return 200, str(len(tokens))
        if door == "token":
            _, text, status = issuer.create_token_response(url, "POST", body.decode(), dict(self.headers))
            return status, text
        if door == "sts" and self.is_signed(url, body, "sts") and b"ExternalId=shop" in body:
            return 200, (
                "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>role</AccessKeyId>"
                "<SecretAccessKey>role-secret</SecretAccessKey><SessionToken>session</SessionToken>"
                "<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>"
            )
        if not (
            door == "open"
            or (door == "aws" and self.is_signed(url, body, "aps"))
            or (door == "oauth" and issuer.verify_request(url, "GET", None, dict(self.headers))[0])
        ):
            return 403, json.dumps({"error": str(self.headers)})
        connection = HTTPConnection(prometheus.removeprefix("http://"))
        connection.request(self.command, "/" + rest[0], body, dict(self.headers))
        response = connection.getresponse()
        return response.status, response.read().decode()

    def do_POST(self):
        status, text = self.outcome(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.send_response(status)
        self.send_header("Content-Length", len(text.encode()))
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST


secure, plain = (ThreadingHTTPServer(("127.0.0.1", 0), Gate) for _ in range(2))
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(cert, key)
secure.socket = context.wrap_socket(secure.socket, server_side=True)
threading.Thread(target=plain.serve_forever, daemon=True).start()
print("ports", secure.server_port, plain.server_port, flush=True)
secure.serve_forever()
