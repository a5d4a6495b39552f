// What the pages say during a rolling upgrade, while a member runs release 1.2.0.
import { cluster } from "../api/live";
import type { Problem } from "../api/request";
import { Missing } from "./page";

/** From this rules level on, events tell how each attempt ended. */
const attemptsLevel = 22;

/** A standalone node reports no level. */
const isUpgrading = (): boolean => (cluster.value?.rules_level || attemptsLevel) < attemptsLevel;

export function UpgradeNote() {
  if (!isUpgrading()) return null;
  return (
    <p class="why">Failed attempts, run times and versions are recorded once all members run release 1.3.0 or later.</p>
  );
}

/** `Missing`, for a request that an older leader refuses. `what` is a plural. */
export function MissingUntilUpgrade({ what, problem }: { what: string; problem?: Problem }) {
  if (problem?.code !== "failed_precondition" || !isUpgrading()) return <Missing problem={problem} />;
  return <p class="empty">{what} appear once the leader is upgraded.</p>;
}
