import { once } from "node:events";
import { connect } from "node:tls";
import { addressOf } from "../hosts.ts";
import { type Trouble, wait } from "./trouble.ts";

export const renewal: Trouble = (random) => {
  const seconds = random.between(0, 4);
  return {
    says: `after ${seconds} s the certificates of all servers are replaced`,
    play: async (day) => {
      await wait(seconds);
      const serial = day.credentials.renew();
      const { members, aggregators } = day.hosts;
      for (const host of [...members, ...aggregators]) {
        await day.until(`${host} to present its new certificate`, async () => {
          const port = members.includes(host) ? 2379 : 7206;
          const socket = connect({ host: addressOf(host), port, ...day.credentials.tlsOf("root") });
          try {
            await once(socket, "secureConnect", { signal: AbortSignal.timeout(10_000) });
            const presented = Number.parseInt(socket.getPeerCertificate().serialNumber, 16);
            if (presented !== serial) throw new Error("it presents the old one");
          } finally {
            socket.destroy();
          }
        });
      }
    },
  };
};
