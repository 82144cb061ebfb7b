/** The messages between a test cluster and the process that runs its members. */

/** A command for the host. */
export type HostCommand =
  | { readonly kind: "create"; readonly size: number; readonly flags: readonly string[] }
  | { readonly kind: "start" | "stop"; readonly index: number };

/** Where a cluster is. */
export interface ClusterLayout {
  readonly directory: string;
  readonly members: readonly { readonly name: string; readonly endpoint: string }[];
}

/** A command with the id that its response repeats. */
export type HostRequest = HostCommand & { readonly id: number };

/** The outcome of a command. */
export type HostResponse = { readonly id: number } & (
  | { readonly layout: ClusterLayout }
  | { readonly error: string }
);
