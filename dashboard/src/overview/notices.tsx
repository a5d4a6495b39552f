import type { Status } from "../api/types";

/** The node's list of what needs an operator. */
export function Notices({ status }: { status: Status }) {
  if (!status.notices?.length) return null;
  return (
    <section aria-label="Needs an operator">
      <h2>Needs an operator</h2>
      <ul class="feed">
        {status.notices.map((one) => (
          <li key={one.text}>
            <span class={`state ${one.is_urgent ? "failed" : "waiting"}`}>{one.is_urgent ? "Urgent" : "Notice"}</span>
            <span>
              {one.text}
              <br />
              <code>{one.command}</code>
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}
