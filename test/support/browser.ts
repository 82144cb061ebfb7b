/** A real browser, which reaches only the loopback interface. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import axe from "axe-core";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";

/** Starts the Chromium that is on the path. */
export function launchBrowser(): Promise<Browser> {
  const executablePath = ["chromium", "google-chrome"]
    .flatMap((name) =>
      (process.env["PATH"] ?? "").split(delimiter).map((folder) => join(folder, name)),
    )
    .find((path) => existsSync(path));
  if (executablePath === undefined) throw new Error("Cannot find chromium: install that package");
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ];
  return chromium.launch({ executablePath, args });
}

/**
 * Checks that the present view is accessible and that nothing is cut off: by day on a wide screen,
 * and by night on a narrow one.
 */
export async function checkView(page: Page): Promise<void> {
  await page.evaluate(`globalThis.axe ?? eval(${JSON.stringify(axe.source)}); 0`);
  for (const [colorScheme, width] of [
    ["dark", 375],
    ["light", 1_280],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    const { violations } = await page.evaluate<axe.AxeResults>("axe.run({ preload: false })");
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`);
    assert.deepEqual(found, [], `${page.url()}, ${colorScheme}`);
    assert.ok(
      (await page.evaluate<number>("document.documentElement.scrollWidth")) <= width,
      page.url(),
    );
    assert.deepEqual(await page.evaluate(cutOff), [], `${page.url()}, ${width} px`);
  }
}

/**
 * Lists the elements whose content is wider than they are. A text may end in an ellipsis if a
 * tooltip has all of it.
 */
const cutOff = `[...document.querySelectorAll("body *:not(input, textarea, select)")]
  .filter((node) => node.checkVisibility() && node.scrollWidth > node.clientWidth + 1)
  .filter((node) => {
    const { overflowX, textOverflow } = getComputedStyle(node);
    return overflowX !== "visible" && !(textOverflow === "ellipsis" && node.closest("[title]")) && !node.matches(".bar");
  })
  .map((node) => node.className + ": " + (node.ariaLabel ?? node.textContent.slice(0, 60)))`;

/**
 * Replaces the text of the rule editor, as a user does. `fill` selects the text by script, and the
 * editor can drop such a selection when it gets the focus, so that the new text is appended.
 */
export async function replaceText(editor: Locator, text: string): Promise<void> {
  await editor.press("ControlOrMeta+A");
  await editor.page().keyboard.insertText(text);
}
