/** Flags that say which hosts and origins a program accepts. A member has the same two. */
export const guardFlags = {
  "host-whitelist": {
    fallback: "",
    value: "LIST",
    help: "host names accepted in requests, besides IP addresses and its own names; * for all",
  },
  cors: { fallback: "", value: "LIST", help: "origins whose web pages may use it; * for all" },
} as const;
