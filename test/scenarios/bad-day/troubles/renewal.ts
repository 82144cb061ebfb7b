import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:tls";
import { addressOf } from "../hosts.ts";
import { type Trouble, wait } from "./trouble.ts";

export const renewal: Trouble = (random) => {
  const seconds = random.between(0, 4);
  return {
    says: `after ${seconds} s the certificates of all programs are replaced`,
    play: async (day) => {
      await wait(seconds);
      await day.credentials.renew();
      const { members, aggregators } = day.hosts;
      for (const host of [...members, ...aggregators]) {
        const file = `cluster/hosts/${host}/${day.programOf(host).name}/tls.crt`;
        const renewed = new X509Certificate(readFileSync(day.credentials.file(file)));
        await day.until(`${host} to present its new certificate`, async () => {
          const port = members.includes(host) ? 2379 : 7206;
          const socket = connect({ host: addressOf(host), port, ...day.credentials.tlsOf("root") });
          try {
            await once(socket, "secureConnect", { signal: AbortSignal.timeout(10_000) });
            if (!socket.getPeerCertificate().raw.equals(renewed.raw))
              throw new Error("it presents the old one");
          } finally {
            socket.destroy();
          }
        });
      }
    },
  };
};
