// Moves one run, or all unfinished runs of a version, to another worker version.
import { useState } from "preact/hooks";
import { may, mayNot } from "../api/caller";
import { useQuery } from "../api/query";
import { request } from "../api/request";
import type { ListWorkerVersionsResponse, WorkerVersion } from "../api/schema_types";
import { isFinal, taskStates, type Task } from "../api/types";
import { BulkWork } from "../pages/bulk";
import { tell } from "../parts/actions";
import { Back, DialogButton, Form } from "../parts/form";
import { Missing } from "../parts/page";
import { plural } from "../parts/text";

export const useVersions = (isLive = true) =>
  useQuery<ListWorkerVersionsResponse>(may("ListWorkerVersions") ? "/worker-versions" : null, isLive);

/** The filter of the task list for the runs that a version's count includes. */
export const runsOf = (version: string) => ({ version, state: taskStates.filter((one) => !isFinal(one)).join(",") });

/** An empty version stands for no pin. */
const targetText = (version: string) => (version ? `version ${version}` : "any version");

const optionText = ({ version, workers, is_draining }: WorkerVersion) =>
  `${version} (${plural(workers, "worker")}${is_draining ? ", draining" : ""})`;

/** Offers only known versions, because a mistyped one would leave the runs without a worker. */
function TargetForm({
  from,
  label,
  note,
  onSubmit,
  close,
}: {
  from: string;
  label: string;
  note: string;
  onSubmit: (version: string) => Promise<void>;
  close: () => void;
}) {
  const known = useVersions(false);
  const [chosen, setChosen] = useState("");
  if (!known.data) return <Missing problem={known.problem} />;
  const others = known.data.versions.filter((one) => one.version !== from);
  // No version contains a slash. An empty value would not satisfy `required`.
  const noPin = "/";
  return (
    <Form label={label} onSubmit={() => onSubmit(chosen === noPin ? "" : chosen)} buttons={<Back onClick={close} />}>
      <label>
        New version
        <select required value={chosen} onChange={(event) => setChosen(event.currentTarget.value)}>
          <option value="" disabled>
            choose…
          </option>
          {others.map((one) => (
            <option key={one.version} value={one.version}>
              {optionText(one)}
            </option>
          ))}
          {from && <option value={noPin}>any version (remove the pin)</option>}
        </select>
      </label>
      <p>{note} The new code must be able to replay what was recorded.</p>
    </Form>
  );
}

/** Not shown to those who use no versions. */
export function MoveRunButton({ task: { id, status }, onDone }: { task: Task; onDone: () => void }) {
  const from = status.run?.version ?? "";
  const hasVersions = (useVersions(false).data?.versions.length ?? 0) > 0;
  if ((!from && !hasVersions) || mayNot("ListWorkerVersions")) return null;
  const isParked = status.journal?.parking !== undefined;
  const move = async (version: string, close: () => void) => {
    await request("POST", `/tasks/${id}/move`, { to_version: version, delay_ms: isParked ? 0 : undefined });
    tell(`Run moved to ${targetText(version)}`);
    close();
    onDone();
  };
  const note = `The run is ${from ? `pinned to version ${from}` : "not pinned"}. ${isParked ? "It is parked, and will be retried at once." : "The move takes effect at its next attempt."}`;
  return (
    <DialogButton label="Move to another version" operation="MoveTasks">
      {(close) => (
        <TargetForm from={from} label="Move" note={note} onSubmit={(version) => move(version, close)} close={close} />
      )}
    </DialogButton>
  );
}

function MoveRuns({ from, close }: { from: string; close: () => void }) {
  const [to, setTo] = useState<string | null>(null);
  if (to === null)
    return (
      <TargetForm
        from={from}
        label="Continue"
        note={`Each unfinished run of version ${from} moves at its next attempt.`}
        onSubmit={async (version) => setTo(version)}
        close={close}
      />
    );
  return (
    <BulkWork
      action="move"
      settings={{ to_version: to }}
      filter={runsOf(from)}
      what={`the unfinished runs of version ${from} to ${targetText(to)}`}
      onClose={close}
    />
  );
}

export const MoveRunsButton = ({ from }: { from: string }) => (
  <DialogButton label="Move runs" operation="StartBulkChange">
    {(close) => <MoveRuns from={from} close={close} />}
  </DialogButton>
);
