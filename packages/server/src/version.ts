export { commit, softwareVersion } from "@quorate/program";

/** The version of etcd that this server is compatible with; reported by Status and `/version`. */
export const protocolVersion = "3.7.1";

/** The cluster version that members of this software agree on. */
export const clusterVersion = "3.7.0";
