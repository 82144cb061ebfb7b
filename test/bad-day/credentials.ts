/** Certificates, users and roles: each program has those that deploy/manual/security.md asks for. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type Client, prefixEnd, toBytes } from "@quorate/client";
import { issue, save } from "../support/certificates.ts";
import { addressOf, type Hosts, operator } from "./hosts.ts";

const password = "secret";

/** The prefixes that each user may read and write. */
const permissions = {
  root: [],
  witness: ["day/", "/quorate/registry/", "/quorate/catalog/"],
  agent: ["/quorate/"],
  web: [
    "/quorate/consul/kv/day/",
    "/quorate/consul/sessions/",
    "/quorate/catalog/services/",
    "/quorate/catalog/nodes/",
  ],
  aggregator: ["quorate-aggregator/", "_kv/"],
} as const;

type User = keyof typeof permissions;

export class Credentials {
  readonly clientCa = issue("client-ca", { isCa: true });
  readonly peerCa = issue("peer-ca", { isCa: true });
  readonly #folder: string;
  readonly #hosts: Hosts;

  constructor(folder: string, hosts: Hosts) {
    this.#folder = folder;
    this.#hosts = hosts;
    mkdirSync(folder);
    save(folder, this.clientCa);
    save(folder, this.peerCa);
    writeFileSync(this.file("password"), password);
    writeFileSync(this.file("default-token"), this.loginOf("web"));
    for (const user of Object.keys(permissions)) {
      save(folder, issue(user, { issuer: this.clientCa }));
    }
    this.renew();
  }

  /** The path of a file such as `m1.crt`, `m1-peer.key` or `client-ca.crt`. */
  file(name: string): string {
    return `${this.#folder}/${name}`;
  }

  /** Replaces the certificates of all servers, and returns the serial number of the new ones. */
  renew(): number {
    const serial = Date.now();
    for (const host of [...this.#hosts.all, operator]) {
      const profile = { hosts: [addressOf(host)], serial };
      save(this.#folder, issue(host, { ...profile, issuer: this.clientCa }));
      save(this.#folder, issue(`${host}-peer`, { ...profile, issuer: this.peerCa }));
    }
    return serial;
  }

  /** The flags with which a program is the user that its certificate names. */
  flagsOf(user: User): string[] {
    const files = { cacert: "client-ca.crt", cert: `${user}.crt`, key: `${user}.key` };
    return Object.entries(files).map(([flag, name]) => `--${flag}=${this.file(name)}`);
  }

  tlsOf(user: User): { readonly ca: string; readonly cert: string; readonly key: string } {
    const read = (name: string): string => readFileSync(this.file(name), "utf8");
    return { ca: this.clientCa.cert, cert: read(`${user}.crt`), key: read(`${user}.key`) };
  }

  /** The user's name and password, as etcdctl and the agent take them. */
  loginOf(user: User): string {
    return `${user}:${password}`;
  }

  async enableUsers({ auth }: Client): Promise<void> {
    const create = async ([name, prefixes]: [string, readonly string[]]): Promise<void> => {
      await auth.userAdd({ name, password });
      await auth.roleAdd({ name });
      await auth.userGrantRole({ user: name, role: name });
      for (const key of prefixes.map((prefix) => toBytes(prefix))) {
        const perm = { permType: 2, key, rangeEnd: prefixEnd(key) };
        await auth.roleGrantPermission({ name, perm });
      }
    };
    await Promise.all(Object.entries(permissions).map(create));
    await auth.authEnable({});
  }
}
