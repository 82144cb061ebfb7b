/**
 * Keeps the keyboard's place when the focused element is removed, as a dialog is after its change.
 * The focus goes to what had it last outside a dialog; if that is gone too, to the nearest element
 * around it.
 */
export function keepFocus(): void {
  let last: HTMLElement | undefined;
  let trail: readonly HTMLElement[] = [];
  addEventListener("focusin", (event) => {
    const path = event.composedPath().filter((each) => each instanceof HTMLElement);
    [last] = path;
    if (!last?.closest("dialog")) trail = path;
  });
  new MutationObserver(() => {
    if (last?.isConnected !== false || document.activeElement !== document.body) return;
    const next = trail.find((each) => each.isConnected && !each.matches(":disabled"));
    // An element that is no control takes the focus only with this attribute.
    if (next?.tabIndex === -1) next.setAttribute("tabindex", "-1");
    next?.focus({ preventScroll: true });
  }).observe(document.body, { childList: true, subtree: true });
}
