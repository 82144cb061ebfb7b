/**
 * The routes of `quoratectl recover`: GET says what would be done, and POST does it if that is
 * still the same.
 */
import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { TLSSocket } from "node:tls";
import { type Access, HttpError, respondWithJson, route, type RouteTable } from "@quorate/http";
import type { Recovery, Wish } from "@quorate/member";
import { messageOf } from "@quorate/platform";

/**
 * Admits the certificate of root. A process without data knows no passwords and no roles.
 *
 * @param hasCertificateUsers - Whether certificates name users, as with `--client-cert-auth`.
 */
export function rootCertificate(hasCertificateUsers: boolean): Access<undefined> {
  return {
    name: "root's certificate",
    admit({ socket }, serve) {
      const isVerified = hasCertificateUsers && socket instanceof TLSSocket && socket.authorized;
      if (isVerified && socket.getPeerCertificate().subject.CN === "root") return serve(undefined);
      throw new HttpError(
        403,
        "Cannot recover: expected root's certificate, or quoratectl recover on a member's host",
      );
    },
  };
}

/** @param uploadPath - Where the body of a POST with `source=upload` is saved. */
export function recoveryRoutes(
  recovery: Recovery,
  uploadPath: string,
  access: Access<undefined>,
): RouteTable {
  let isPosting = false;
  const show = route({
    methods: ["GET"],
    path: "/recovery",
    access,
    handle: async ({ query, response }) =>
      respondWithJson(response, 200, await recovery.plan(wishOf(query))),
  });
  const carryOut = route({
    methods: ["POST"],
    path: "/recovery",
    access,
    async handle({ query, request, response }) {
      const wish = wishOf(query);
      if (isPosting || recovery.isOrdered) throw new HttpError(409, "A recovery is under way");
      isPosting = true;
      const part = `${uploadPath}.part`;
      try {
        if (wish.source === "upload") await pipeline(request, createWriteStream(part));
        const plan = await recovery.plan(wish);
        if (plan.id !== query.get("plan"))
          throw new HttpError(
            409,
            "The members' state has changed, so nothing was done; try again",
          );
        if (wish.source === "upload") await rename(part, uploadPath);
        await recovery.execute(plan);
        respondWithJson(response, 200, plan);
      } finally {
        isPosting = false;
        await rm(part, { force: true });
      }
    },
  });
  return {
    routes: [show, carryOut],
    describe: (error) => new HttpError(500, `Cannot recover: ${messageOf(error)}`),
  };
}

function wishOf(query: URLSearchParams): Wish {
  const source = query.get("source") ?? "best";
  if (source === "member") return { source, name: query.get("name") ?? "" };
  if (source === "upload") return { source, revision: Number(query.get("revision")) || 0 };
  if (source === "best" || source === "empty") return { source };
  throw new HttpError(400, 'Cannot read "source": expected best, member, upload or empty');
}
