/**
 * Reads an HTTP/1 response as leniently as Go's client does. Node's parser refuses much that
 * health endpoints send, such as lines that end in LF alone, and differs between its versions.
 */
import { maxOutputBytes } from "./probe-result.ts";

/** What a probe needs of the head of a response. */
export interface ResponseHead {
  readonly code: number;
  readonly reason: string;
  readonly location: string | undefined;
}

/** Largest head, as in Go. Informational responses count towards it. */
const maxHeadBytes = 10 * 2 ** 20;
/** How much of the raw body is read: enough for the output, even if it comes in small chunks. */
const maxRawBodyBytes = 8 * maxOutputBytes;

/** Takes the bytes of a connection, and keeps the head and the beginning of the body. */
export class ResponseReader {
  /** The head of the response; undefined until it is complete. */
  head: ResponseHead | undefined;
  readonly #method: string;
  #status: Omit<ResponseHead, "location"> | undefined;
  readonly #fields = new Map<string, string>();
  #headBytes = 0;
  /** The incomplete line of the head, and later the body; one character for each byte. */
  #text = "";

  constructor(method: string) {
    this.#method = method;
  }

  /** Adds bytes from the connection. @throws If they are not HTTP. */
  add(chunk: Buffer): void {
    const text = chunk.toString("latin1");
    let begin = 0;
    while (this.head === undefined) {
      const end = text.indexOf("\n", begin);
      this.#headBytes += (end === -1 ? text.length : end + 1) - begin;
      if (this.#headBytes > maxHeadBytes) throw new Error("the headers have more than 10 MiB");
      if (end === -1) break;
      this.#addLine((this.#text + text.slice(begin, end)).trimEnd());
      this.#text = "";
      begin = end + 1;
    }
    this.#text += text.slice(begin);
  }

  /** The body so far, and whether more of it would add nothing to the output. */
  body(): { readonly text: string; readonly isEnough: boolean } {
    const { code = 0 } = this.head ?? {};
    if (this.#method === "HEAD" || [101, 204, 304].includes(code))
      return { text: "", isEnough: true };
    const length = Number(this.#fields.get("content-length") || Infinity);
    const { bytes, isWhole } = /chunked/i.test(this.#fields.get("transfer-encoding") ?? "")
      ? joinChunks(this.#text)
      : { bytes: this.#text.slice(0, length), isWhole: this.#text.length >= length };
    return {
      text: Buffer.from(bytes.slice(0, maxOutputBytes), "latin1").toString(),
      isEnough: isWhole || bytes.length >= maxOutputBytes || this.#text.length >= maxRawBodyBytes,
    };
  }

  #addLine(line: string): void {
    if (this.#status === undefined) {
      const [, code, reason = ""] = /^HTTP\/\d\.\d +(\d{3})(?: (.*))?$/s.exec(line) ?? [];
      if (code === undefined)
        throw new Error(
          `the response is not HTTP: ${JSON.stringify(line.split(" ")[0]?.slice(0, 80))}`,
        );
      this.#status = { code: Number(code), reason: reason.slice(0, 200) };
      this.#fields.clear();
    } else if (line !== "") {
      const [, name, value = ""] =
        /^(location|content-length|transfer-encoding):(.*)$/is.exec(line) ?? [];
      if (name !== undefined && !this.#fields.has(name.toLowerCase()))
        this.#fields.set(name.toLowerCase(), Buffer.from(value, "latin1").toString().trim());
    } else if (this.#status.code < 200 && this.#status.code !== 101) this.#status = undefined;
    else this.head = { ...this.#status, location: this.#fields.get("location") };
  }
}

function joinChunks(raw: string): { readonly bytes: string; readonly isWhole: boolean } {
  const sizeLine = /\r?\n?([\da-f]{1,8})[^\n]{0,256}\n/iy;
  let bytes = "";
  for (let found = sizeLine.exec(raw); found !== null; found = sizeLine.exec(raw)) {
    const size = Number.parseInt(found[1] ?? "", 16);
    if (size === 0) return { bytes, isWhole: true };
    bytes += raw.slice(sizeLine.lastIndex, sizeLine.lastIndex + size);
    sizeLine.lastIndex += size;
  }
  return { bytes, isWhole: false };
}
