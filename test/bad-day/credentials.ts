/** The certificates, settings and users that `quoratectl init` makes for the day's hosts. */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import type { Client } from "@quorate/client";
import { currentRelease } from "./prepare.ts";

const password = "secret";

/** The users of the witnesses, and that of the agents before the upgrade. */
const clients = {
  witness: { write: ["day/", "/quorate/registry/", "/quorate/catalog/"] },
  web: {
    write: [
      "/quorate/consul/kv/day/",
      "/quorate/consul/delays/day/",
      "/quorate/consul/sessions/",
      "/quorate/catalog/services/",
      "/quorate/catalog/nodes/",
    ],
  },
  "earlier-agent": { write: ["/quorate/"] },
};

/** The users whose certificates the rig presents, with their folders. */
const folders = { root: "admin", witness: "clients/witness" };

type User = keyof typeof folders;

export class Credentials {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Runs `init` on a list of hosts, to which it adds the witnesses' users. */
  async create(list: object): Promise<void> {
    mkdirSync(this.#folder);
    writeFileSync(this.file("cluster.yaml"), JSON.stringify({ ...list, clients }));
    await this.#init();
    // The witnesses get copies, which a renewal does not change while they read them.
    cpSync(this.file("cluster/admin/ca.crt"), this.file("client-ca.crt"));
    for (const [user, folder] of Object.entries(folders)) {
      for (const end of ["crt", "key"])
        cpSync(this.file(`cluster/${folder}/tls.${end}`), this.file(`${user}.${end}`));
    }
    writeFileSync(this.file("password"), password);
    writeFileSync(this.file("default-token"), this.loginOf("web"));
  }

  /** The path of a file such as `witness.crt`, `client-ca.crt` or `cluster/hosts/m1/member/tls.key`. */
  file(name: string): string {
    return `${this.#folder}/${name}`;
  }

  /** The token that aggregators and routers want from senders. */
  get senderToken(): string {
    return readFileSync(this.file("cluster/prometheus/token"), "utf8").trim();
  }

  /** Replaces the certificates of all programs. */
  renew(): Promise<void> {
    return this.#init("--renew");
  }

  /** The flags with which a program is the user that its certificate names. */
  flagsOf(user: User): string[] {
    const files = { cacert: "client-ca.crt", cert: `${user}.crt`, key: `${user}.key` };
    return Object.entries(files).map(([flag, name]) => `--${flag}=${this.file(name)}`);
  }

  tlsOf(user: User): { readonly ca: string; readonly cert: string; readonly key: string } {
    const read = (name: string): string => readFileSync(this.file(name), "utf8");
    return { ca: read("client-ca.crt"), cert: read(`${user}.crt`), key: read(`${user}.key`) };
  }

  /** The name and password of a user with a client's role, as etcdctl and the agent take them. */
  loginOf(client: keyof typeof clients): string {
    return `${client}-login:${password}`;
  }

  async enableUsers({ auth }: Client): Promise<void> {
    await this.#init("--users", "--command-timeout=60s");
    // The users of `init` have no passwords.
    for (const role of Object.keys(clients)) {
      await auth.userAdd({ name: `${role}-login`, password });
      await auth.userGrantRole({ user: `${role}-login`, role });
    }
  }

  async #init(...flags: string[]): Promise<void> {
    const words = ["init", this.file("cluster.yaml"), ...flags];
    const options = { timeout: 180_000, env: { PATH: process.env["PATH"] } };
    await promisify(execFile)(`${currentRelease}/quoratectl`, words, options);
  }
}
