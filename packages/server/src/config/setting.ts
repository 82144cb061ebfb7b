/** One setting as it was given. */
export interface Setting {
  readonly text: string;
  /** What to look for in order to change it: `--name`, `ETCD_NAME`, `quorate.yaml:3: name`. */
  readonly label: string;
  /** `command line`, `environment`, `default` or the path of a configuration file. */
  readonly origin: string;
}

/** A setting's text for logs and messages. A backup command may hold passwords. */
export function shownText(name: string, text: string): string {
  return name === "backup-command" ? "xxxxx" : text;
}
