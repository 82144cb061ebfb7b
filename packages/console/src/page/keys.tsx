/** The page "Keys": a folder's listing beside the selected key. */
import type { VNode } from "preact";
import type { KeyEntry, KeyList } from "../api.ts";
import { counted } from "./format.ts";
import { KeyPane, NewKey } from "./key-pane.tsx";
import { useLive } from "./live.ts";
import { Empty, Heading, Loaded, Search } from "./parts.tsx";
import { linkTo, type Place } from "./place.ts";
import { withQuery } from "./requests.ts";

export function KeysPage({ place }: { place: Place }): VNode {
  const prefix = place.get("prefix");
  const key = place.get("key");
  const isNew = place.get("view") === "new";
  return (
    <>
      <Heading title="Keys">
        <Search place={place} label={prefix === "" ? "Search all keys" : "Search this folder"} />
        <a class="button" href={place.with({ key: "", view: "new" })}>
          New key
        </a>
      </Heading>
      <nav class="crumbs" aria-label="Folders">
        <a href={linkTo("keys")}>All keys</a>
        {[...prefix.matchAll(/[^/]*\/|[^/]+$/g)].map((part) => (
          <a href={linkTo("keys", { prefix: prefix.slice(0, part.index + part[0].length) })}>
            {part[0]}
          </a>
        ))}
      </nav>
      <div class={key !== "" || isNew ? "panes" : undefined}>
        <div class="stack">
          <Folder key={prefix} place={place} />
        </div>
        {isNew ? (
          <NewKey place={place} />
        ) : (
          key !== "" && <KeyPane key={key} place={place} name={key} />
        )}
      </div>
    </>
  );
}

function Folder({ place }: { place: Place }): VNode {
  const prefix = place.get("prefix");
  const search = place.get("search");
  const from = place.get("from");
  const url = withQuery("keys", { prefix, search, from });
  const live = useLive<KeyList>(url, { isScan: true });
  const emptyOf = ({ next, isRestricted }: KeyList): VNode => {
    // The empty list of an earlier search says nothing about this one, or about the folder.
    if (live.url !== url) return <Empty title="Loading…" />;
    if (next !== undefined)
      return <Empty title="Nothing found so far">The search goes on with the next page.</Empty>;
    if (search !== "") return <Empty title="No key matches" />;
    if (isRestricted) return <Empty title="There is no key here that you may read" />;
    return <Empty title="There is no key here" command="quoratectl put greeting hello" />;
  };
  return (
    <Loaded live={live}>
      {(list) => (
        <>
          {list.entries.length === 0 ? (
            emptyOf(list)
          ) : (
            <ul class="card entries">
              {list.entries.map((entry) => (
                <Entry key={entry.key} place={place} entry={entry} />
              ))}
            </ul>
          )}
          <nav class="pager" aria-label="Pages">
            <span class="quiet">
              {list.isRestricted && "Only keys that you may read are shown."}
            </span>
            {from !== "" && (
              <a class="button" href={place.with({ from: "" })}>
                First
              </a>
            )}
            {list.next !== undefined && (
              <a class="button" href={place.with({ from: list.next })}>
                Next
              </a>
            )}
          </nav>
        </>
      )}
    </Loaded>
  );
}

function Entry({
  place,
  entry: { key, count, modRevision },
}: {
  place: Place;
  entry: KeyEntry;
}): VNode {
  const isFolder = count !== undefined;
  const link = isFolder
    ? linkTo("keys", { prefix: key })
    : place.with({ key, view: "", revision: "" });
  return (
    <li>
      <a href={link} aria-current={!isFolder && key === place.get("key")}>
        <svg viewBox="0 0 24 24" aria-hidden="true">
          <path d={isFolder ? "M3 6h6l2 2h10v11H3z" : "M6 3h8l4 4v14H6zM14 3v4h4"} />
        </svg>
        <code class="cut" title={key}>
          {key.slice(place.get("prefix").length) || key}
        </code>
        <span class="quiet">{isFolder ? counted(count, "key") : `revision ${modRevision}`}</span>
      </a>
    </li>
  );
}
