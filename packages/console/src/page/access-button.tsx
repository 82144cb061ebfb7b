import type { VNode } from "preact";
import { DialogButton, type DialogButtonProps } from "./parts.tsx";
import { hasSignedToken, postAccessChange } from "./requests.ts";

/** The properties of a button for a change of users, roles, tokens or policies. */
export interface AccessButtonProps<Change> extends Omit<DialogButtonProps, "onConfirm"> {
  /** Makes the request's body from the dialog's fields. */
  changeOf(field: (name: string) => string): Change;
}

/**
 * A button with a dialog that posts a change. It asks for the user's password if the change ends
 * the session.
 */
export function AccessButton<Result>(
  props: AccessButtonProps<object> & { path: string; onDone(result: Result): void },
): VNode {
  const { path, changeOf, onDone, children } = props;
  return (
    <DialogButton
      {...props}
      onConfirm={(field) =>
        postAccessChange<Result>(path, changeOf(field), field("own-password")).then(onDone)
      }
    >
      {children}
      {hasSignedToken() && (
        <label>
          Your own password, to sign in again after the change
          <input name="own-password" type="password" required autoComplete="current-password" />
        </label>
      )}
    </DialogButton>
  );
}
