import type { StatusResponse } from "@quorate/api";
import { sizeText } from "@quorate/operations";
import { askStatus } from "../member/members.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { cleanUpAtInterruption } from "../program/interruption.ts";
import { whyOtherStore } from "../program/init-folder.ts";
import { replaceFile } from "../program/replace-file.ts";

/** Saves a snapshot of the member that has the newest data. */
export async function save(
  context: Context,
  _flags: object,
  [path = ""]: readonly string[],
): Promise<void> {
  const { output, globals, signal } = context;
  const { endpoint, status } = await newest(context);
  if (status.leader === 0n)
    output.note(`${endpoint} has no leader, so other members may have newer data.`);
  const client = await context.memberClient(endpoint);
  // The snapshot of an empty successor could overwrite the last copy of the lost data.
  const other = await whyOtherStore(context.initFolder, client, status.header);
  if (other !== undefined) throw new Failure("error", `Cannot save a snapshot: ${other}`);
  const deadlineMillis = globals["command-timeout"];
  let bytes = 0;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for await (const chunk of client.snapshot({
      signal,
      ...(deadlineMillis !== undefined && { deadlineMillis }),
    })) {
      bytes += chunk.length;
      yield chunk;
    }
  }
  using _cleanUp = cleanUpAtInterruption(signal);
  await output.withProgress(
    () => `${sizeText(bytes)} received from ${endpoint}`,
    () => replaceFile(path, chunks()),
  );
  output.write(`Snapshot saved at ${path}\n`);
}

async function newest(
  context: Context,
): Promise<{ readonly endpoint: string; readonly status: StatusResponse }> {
  const reports = await Promise.all(
    context.globals.endpoints.map((each) => askStatus(context, each)),
  );
  // A member with a CORRUPT alarm is the last choice.
  const rank = ({ errors, header, raftAppliedIndex }: StatusResponse): number =>
    errors.some(
      (text) => text.startsWith(`memberID:${header?.memberId} `) && text.includes("CORRUPT"),
    )
      ? -1
      : raftAppliedIndex;
  const [best] = reports
    .flatMap(({ endpoint, status }) => (status === undefined ? [] : [{ endpoint, status }]))
    .sort((a, b) => rank(b.status) - rank(a.status));
  if (best !== undefined) return best;
  throw reports.find((report) => "error" in report)?.error;
}
