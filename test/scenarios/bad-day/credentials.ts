/** The certificates, settings and users that `quoratectl init` makes for the day's hosts. */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import type { Client } from "@quorate/client";
import { currentRelease } from "./prepare.ts";

const password = "secret";

/** The users of the witnesses. */
const clients = {
  witness: { write: ["day/", "/day/", "/quorate/registry/", "/quorate/catalog/"] },
  web: {
    write: [
      "/quorate/consul/kv/day/",
      "/quorate/consul/delays/day/",
      "/quorate/consul/sessions/",
      "/quorate/catalog/services/",
      "/quorate/catalog/nodes/",
    ],
  },
  guest: { read: ["_kv/"], write: ["guest/", "/quorate/consul/kv/guest/"] },
};

/** The users whose certificates the rig presents, with their folders. */
const folders = { root: "admin", witness: "clients/witness", guest: "clients/guest" };

type User = keyof typeof folders;

export class Credentials {
  readonly #folder: string;
  #release: string;

  /** @param release - The directory of the `quoratectl` that runs `init`. */
  constructor(folder: string, release = currentRelease) {
    this.#folder = folder;
    this.#release = release;
  }

  /** Runs `init` on a list of hosts, to which it adds the witnesses' users. */
  async create(list: object): Promise<void> {
    mkdirSync(this.#folder);
    writeFileSync(this.file("cluster.yaml"), JSON.stringify({ ...list, clients }));
    await this.#init();
    this.handOut();
  }

  /**
   * Gives the witnesses copies of their files, which a renewal does not change while they read
   * them.
   */
  handOut(): void {
    const copy = (from: string, to: string): void => {
      cpSync(this.file(`cluster/${from}`), this.file("copy"));
      renameSync(this.file("copy"), this.file(to));
    };
    copy("admin/ca.crt", "client-ca.crt");
    copy("prometheus/token", "sender-token");
    for (const [user, folder] of Object.entries(folders))
      for (const end of ["crt", "key"]) copy(`${folder}/tls.${end}`, `${user}.${end}`);
  }

  /**
   * The path of a file such as `witness.crt`, `client-ca.crt` or `cluster/hosts/m1/member/tls.key`.
   */
  file(name: string): string {
    return `${this.#folder}/${name}`;
  }

  /** The token that aggregators and routers want from senders. */
  get senderToken(): string {
    return readFileSync(this.file("sender-token"), "utf8").trim();
  }

  /** Runs the `init` of this checkout on the folder of an earlier release. */
  upgrade(): Promise<void> {
    this.#release = currentRelease;
    return this.#init();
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

  async enableUsers(root: Client): Promise<void> {
    await this.addLogins(root);
    await this.#init("--users", "--command-timeout=60s");
  }

  /**
   * Adds a user with a password for each client, since those of `init` have none. `init --users`
   * then fills the roles.
   */
  async addLogins({ auth }: Client): Promise<void> {
    for (const role of Object.keys(clients)) {
      await auth.roleAdd({ name: role });
      await auth.userAdd({ name: `${role}-login`, password });
      await auth.userGrantRole({ user: `${role}-login`, role });
    }
  }

  async #init(...flags: string[]): Promise<void> {
    const words = ["init", this.file("cluster.yaml"), ...flags];
    const options = { timeout: 180_000, env: { PATH: process.env["PATH"] } };
    await promisify(execFile)(`${this.#release}/quoratectl`, words, options);
  }
}
