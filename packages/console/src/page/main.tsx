/** The frame of the console: navigation and signing in. */
import { render, type VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { AccessPage } from "./access.tsx";
import { AggregatorsPage } from "./aggregators.tsx";
import { ClusterPage } from "./cluster.tsx";
import { reloadWithoutDrafts, unsavedEdits } from "./drafts.ts";
import { keepFocus } from "./focus.ts";
import { Form } from "./form.tsx";
import { KeysPage } from "./keys.tsx";
import { useAction } from "./live.ts";
import { NodesPage } from "./nodes.tsx";
import { OverviewPage } from "./overview.tsx";
import { ClusterName, ConfirmDialog, Failure, Notice } from "./parts.tsx";
import { linkTo, usePlace } from "./place.ts";
import { QueuesPage } from "./queues.tsx";
import { currentUser, sessionEvents, signIn, signOut, signOutProblem } from "./requests.ts";
import { RulesPage } from "./rules.tsx";
import { SavingsPage } from "./savings.tsx";
import { ServicesPage } from "./services.tsx";

/** The pages: path, title, component and the SVG path of the icon. */
const pages = [
  ["overview", "Overview", OverviewPage, "M3 12h4l3-8 4 16 3-8h4"],
  ["savings", "Savings", SavingsPage, "M3 7l6 6 4-4 8 8M21 11v6h-6"],
  [
    "services",
    "Services",
    ServicesPage,
    "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  ],
  ["nodes", "Nodes", NodesPage, "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01"],
  ["locks", "Leaders and locks", QueuesPage, "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4"],
  ["rules", "Rules", RulesPage, "M3 5h18l-7 8v6l-4 2v-8z"],
  [
    "aggregators",
    "Aggregators",
    AggregatorsPage,
    "M3 5c7 0 5 7 11 7M3 19c7 0 5-7 11-7M3 12h18M17 8l4 4-4 4",
  ],
  ["keys", "Keys", KeysPage, "M3 6h6l2 2h10v11H3z"],
  [
    "cluster",
    "Cluster",
    ClusterPage,
    "M10 3h4v4h-4zM3 17h4v4H3zM17 17h4v4h-4zM11 7 6 17M13 7l5 10M7 19h10",
  ],
  ["access", "Access", AccessPage, "M12 12a4 4 0 1 0 0-8 4 4 0 0 0 0 8zM4 21a8 6 0 0 1 16 0"],
] as const;

/** The pages that have taken over tabs of other pages, whose links still work. */
const formerTabs: Readonly<Record<string, string>> = {
  "cluster/doctor": "overview",
  "cluster/users": "access",
  "rules/aggregators": "aggregators",
  "rules/savings": "savings",
};

function Console(): VNode {
  const place = usePlace();
  const [isDenied, setDenied] = useState(false);
  useEffect(() => sessionEvents.addEventListener("denied", () => setDenied(true)), []);
  const wanted = formerTabs[`${place.page}/${place.get("view")}`] ?? place.page;
  const [current, , Page] = pages.find(([name]) => name === wanted) ?? pages[0];
  const user = currentUser();
  // The page stays mounted behind the sign-in form, so that an expired token loses no edits.
  return (
    <>
      {isDenied && (
        <SignIn
          onDone={() =>
            user === null || user === currentUser() ? setDenied(false) : reloadWithoutDrafts()
          }
        />
      )}
      <div key={user} class="frame" hidden={isDenied}>
        <header class="side">
          <a class="brand" href={linkTo("overview")}>
            <img src="icon.svg" alt="" />
            Quorate
          </a>
          <ClusterName />
          <nav aria-label="Pages of the console">
            {pages.map(([name, title, , icon]) => (
              <a href={linkTo(name)} aria-current={name === current ? "page" : undefined}>
                <svg viewBox="0 0 24 24" aria-hidden="true">
                  <path d={icon} />
                </svg>
                {title}
              </a>
            ))}
          </nav>
          <div class="who">
            <span>{user ?? location.host}</span>
            {user !== null && <SignOut />}
          </div>
        </header>
        <main class="stack">
          <Page place={place} />
        </main>
      </div>
    </>
  );
}

/** Signs out. If that would lose an edit, it asks first, while the user is still signed in. */
function SignOut(): VNode {
  const action = useAction();
  const [isAsking, setAsking] = useState(false);
  const leave = (): Promise<void> => signOut().then(reloadWithoutDrafts);
  return (
    <>
      <button
        disabled={action.isBusy}
        onClick={() => (unsavedEdits().length > 0 ? setAsking(true) : action.run(leave))}
      >
        Sign out
      </button>
      {isAsking && (
        <ConfirmDialog
          title="Sign out without saving?"
          verb="Discard and sign out"
          action={action}
          onConfirm={leave}
          onClose={() => setAsking(false)}
        >
          <p>You have not saved {unsavedEdits().join(", ")}.</p>
        </ConfirmDialog>
      )}
    </>
  );
}

function SignIn({ onDone }: { onDone: () => void }): VNode {
  const action = useAction();
  const unsaved = currentUser() === null ? [] : unsavedEdits();
  return (
    <main class="card sign-in">
      <Form
        action={action}
        onSubmit={(field) => signIn(field("user").trim(), field("password")).then(onDone)}
      >
        <h1 class="brand">
          <img src="icon.svg" alt="" />
          Sign in to Quorate
        </h1>
        {currentUser() !== null && <p class="quiet">Your session has ended.</p>}
        {unsaved.length > 0 && (
          <Notice tone="warn">
            You have not saved {unsaved.join(", ")}. Sign in as {currentUser()} to keep that.
          </Notice>
        )}
        {signOutProblem() !== null && (
          <Notice tone="info">
            This tab has forgotten your token, but a copy of it may work until it expires.{" "}
            {signOutProblem()}
          </Notice>
        )}
        <label>
          User
          <input
            name="user"
            required
            autoComplete="username"
            autoFocus
            defaultValue={currentUser() ?? ""}
          />
        </label>
        <label>
          Password
          <input name="password" type="password" autoComplete="current-password" />
        </label>
        <Failure of={action} />
        <button class="primary" disabled={action.isBusy}>
          Sign in
        </button>
      </Form>
    </main>
  );
}

addEventListener("keydown", (event) => {
  const [target] = event.composedPath();
  const isTyping =
    target instanceof Element && target.matches("input, textarea, select, [contenteditable]");
  if (event.key !== "/" || isTyping) return;
  event.preventDefault();
  document.querySelector<HTMLElement>("input[type=search]")?.focus();
});

keepFocus();
render(<Console />, document.body);
