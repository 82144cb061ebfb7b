/**
 * The current page and its parameters. They are kept in the URL's fragment, so that every view has
 * a link that works behind any proxy.
 */
import { useEffect, useState } from "preact/hooks";
import { type Parameters, withQuery } from "./requests.ts";

/** A page with its parameters, as in `#/keys?prefix=/app/`. */
export interface Place {
  readonly page: string;
  /** Gets a parameter; empty if it is absent. */
  get(name: string): string;
  /** The link to this page with some parameters changed. */
  with(changes: Parameters): string;
}

/** The link to a page. */
export function linkTo(page: string, parameters?: Parameters): string {
  return `#/${withQuery(page, parameters)}`;
}

/** The current page, updated when the URL's fragment changes. */
export function usePlace(): Place {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    follow();
    return () => removeEventListener("hashchange", follow);
  }, []);
  return placeOf(hash);
}

/** Reads the fragment of a URL. */
export function placeOf(hash: string): Place {
  const [, page = "", text = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const query = new URLSearchParams(text);
  return {
    page,
    get: (name) => query.get(name) ?? "",
    with: (changes) => linkTo(page, { ...Object.fromEntries(query), ...changes }),
  };
}
