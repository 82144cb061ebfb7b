import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { connect } from "node:tls";
import { ClusterProcesses } from "../support/cluster-processes.ts";

// The program loads the library for certificates on demand, from chunks that `init` shares.
test("with --auto-tls the built member serves a certificate of its own", async () => {
  await using cluster = await ClusterProcesses.create(1, { clientScheme: "https" });
  const member = cluster.member(0);
  await member.start({ flags: ["--auto-tls"] });
  const socket = connect(member.clientPort, member.host, { rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const address = socket.getPeerX509Certificate()?.checkIP(member.host);
  socket.destroy();
  assert.equal(address, member.host);
});
