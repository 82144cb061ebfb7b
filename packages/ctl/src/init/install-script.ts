/** What a host's folder holds beside the files of its roles. */
import { z } from "zod";
import { type Role, roles } from "./cluster-file.ts";
import type { Listener } from "./handshake.ts";
import { type Replacement, replacementSchema } from "./replacement.ts";

/** The script `install`. The path that sudo sets may lack the archive's commands. */
export const installScript = `#!/bin/sh
# Installs and starts the programs of this host. Run it there as root, also after each change.
PATH=$PATH:/usr/local/bin exec quoratectl install "$(dirname "$0")" --etc /etc/ "$@"
`;

/** The content of `host.json`. */
export interface HostRecord {
  readonly name: string;
  readonly cluster: string;
  readonly address: string;
  readonly roles: readonly Role[];
  readonly members: Readonly<Record<"client" | "peer", readonly Listener[]>>;
  readonly replacement: Replacement;
}

const listeners = z.array(z.object({ host: z.string(), url: z.url() }));

/** The form of a {@link HostRecord}. */
export const hostRecordSchema: z.ZodType<HostRecord> = z.object({
  name: z.string(),
  cluster: z.string(),
  address: z.string(),
  roles: z.array(z.enum(roles)),
  members: z.object({ client: listeners, peer: listeners }),
  replacement: replacementSchema,
});
