import { now } from "../api/live";
import { dateTime } from "./clock";
import { duration } from "./text";

/** "3 m 20 s ago", which moves on; the exact time stands behind it. */
export function Ago({ at }: { at?: string }) {
  if (!at) return <span class="quiet">never</span>;
  const passed = now.value - Date.parse(at);
  const text = passed < -999 ? `in ${duration(-passed)}` : passed < 1_000 ? "just now" : `${duration(Math.floor(passed / 1_000) * 1_000)} ago`;
  return (
    <time dateTime={at} title={dateTime(at)}>
      {text}
    </time>
  );
}

export const Time = ({ at = "", title }: { at?: string; title?: string }) => (
  <time dateTime={at} title={title}>
    {dateTime(at)}
  </time>
);

/** How long something took, or takes so far. */
export function Span({ from, to }: { from?: string; to?: string }) {
  if (!from) return <span class="quiet">–</span>;
  const end = to ? Date.parse(to) : Math.floor(now.value / 1_000) * 1_000;
  return <span>{duration(Math.max(0, end - Date.parse(from)))}</span>;
}
