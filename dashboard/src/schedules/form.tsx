// The form that creates or edits a schedule.
import { useLayoutEffect, useState } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { type JsonText, membersOf, withJson } from "../api/json";
import { may } from "../api/caller";
import { useQuery } from "../api/query";
import { Problem, postOnce, send } from "../api/request";
import type { ListDefinitionsResponse, SetScheduleResponse } from "../api/schema_types";
import { tell } from "../parts/actions";
import { type Binding, ChoiceField, TextField, useTexts } from "../parts/fields";
import { Back, DialogButton, Form } from "../parts/form";
import { schedulePath } from "../parts/links";
import { Missing } from "../parts/page";
import { TaskFields } from "../task/start";
import { type ScheduleDraft, scheduleDraftOf, scheduleSpecOf } from "./draft";

type Bind = (name: keyof ScheduleDraft) => Binding;

interface Stored {
  spec: JsonText;
  revision: string;
  /** Set if code or a file owns the schedule. */
  applySet?: string;
}

const overlaps = {
  skip: "Skip the new run",
  queue_one: "Let one new run wait",
  queue_all: "Let all new runs wait",
  cancel_other: "Cancel the earlier run",
  allow: "Run both",
};

function TimingFields({ bind }: { bind: Bind }) {
  const isCron = bind("timing").value === "cron";
  return (
    <>
      <div class="fields">
        <ChoiceField
          label="Repeats"
          choices={{ cron: "By cron expression", interval: "At an interval" }}
          {...bind("timing")}
        />
        {isCron && (
          <TextField
            label="Time zone"
            placeholder="UTC"
            suggestions={Intl.supportedValuesOf("timeZone")}
            {...bind("zone")}
          />
        )}
        {!isCron && <TextField label="Interval" required placeholder="10m" {...bind("interval")} />}
      </div>
      {isCron && (
        <TextField
          label="Cron expressions, one per line"
          required
          rows={2}
          placeholder="30 2 * * MON-FRI"
          {...bind("cron")}
        />
      )}
      <ChoiceField label="If an earlier run is still active" choices={overlaps} {...bind("overlap")} />
    </>
  );
}

function DefinitionFields({ bind }: { bind: Bind }) {
  const definitions =
    useQuery<ListDefinitionsResponse>(may("ListDefinitions") ? "/definitions?limit=1000" : null, false).data
      ?.definitions ?? [];
  return (
    <>
      <TextField label="Definition" required suggestions={definitions.map((one) => one.name)} {...bind("definition")} />
      <TextField label="Parameters, as JSON" rows={4} placeholder='{"region": "eu"}' {...bind("parameters")} />
    </>
  );
}

function explainConflict(failure: unknown): never {
  if (!(failure instanceof Problem) || failure.field !== "expected_revision") throw failure;
  throw new Error("The schedule has changed since you opened this form. Go back and edit it again.");
}

function ScheduleForm({
  stored,
  close,
  onSaved,
}: {
  stored?: Stored;
  close: () => void;
  onSaved: (name: string) => void;
}) {
  const spec = stored?.spec ?? "{}";
  const [initial] = useState(() => scheduleDraftOf(spec));
  const [draft, bind] = useTexts(initial);
  const submit = async (key: string) => {
    const body = withJson(stored ? { expected_revision: stored.revision } : { is_new: true }, {
      spec: scheduleSpecOf(draft, spec),
    });
    const { notes } = await postOnce<SetScheduleResponse>("/schedules", body, key).catch(explainConflict);
    tell(stored ? "Schedule saved" : "Schedule created");
    for (const note of notes) tell(`Warning: ${note}`, true);
    close();
    onSaved(draft.name.trim());
  };
  return (
    <Form label={stored ? "Save" : "Create"} onSubmit={submit} buttons={<Back onClick={close} />}>
      {stored?.applySet && (
        <p class="why">
          This schedule is declared in code or in a file ({stored.applySet}). Change it there too, or the next
          deployment may undo your edit.
        </p>
      )}
      {!stored && <TextField label="Name" required {...bind("name")} />}
      <TimingFields bind={bind} />
      {!stored && (
        <ChoiceField
          label="Each run starts"
          choices={{ task: "A task", definition: "A stored definition" }}
          {...bind("work")}
        />
      )}
      {draft.work === "task" && <TaskFields bind={bind} />}
      {draft.work === "definition" && <DefinitionFields bind={bind} />}
      {stored && (
        <p class="quiet">{draft.work === "plan" ? "The plan and all" : "All"} other settings stay as they are.</p>
      )}
      {!stored && draft.work === "task" && (
        <p class="quiet">
          Options in the function's code, such as its queue, retries and limits, do not apply to these runs.
        </p>
      )}
    </Form>
  );
}

async function readStored(name: string): Promise<Stored> {
  const text = await (await send("GET", `/${schedulePath(name)}`)).text();
  const { schedule } = Object.fromEntries(membersOf(text));
  const { revision, spec } = JSON.parse(schedule);
  return { spec: Object.fromEntries(membersOf(schedule)).spec, revision, applySet: spec.apply_set };
}

function EditForm({ name, close, onSaved }: { name: string; close: () => void; onSaved: () => void }) {
  const [stored, setStored] = useState<Stored>();
  const [problem, setProblem] = useState<Problem>();
  // useRead would read again after a reconnect. The old texts would then be saved over someone else's new revision.
  useLayoutEffect(() => void readStored(name).then(setStored, setProblem), [name]);
  if (stored) return <ScheduleForm stored={stored} close={close} onSaved={onSaved} />;
  return (
    <div class="form">
      <Missing problem={problem} />
      <footer>
        <Back onClick={close} />
      </footer>
    </div>
  );
}

export const EditScheduleButton = ({ name, onDone }: { name: string; onDone: () => void }) => (
  <DialogButton label="Edit" operation="SetSchedule">
    {(close) => <EditForm name={name} close={close} onSaved={onDone} />}
  </DialogButton>
);

export function CreateScheduleButton() {
  const [, go] = useLocation();
  return (
    <DialogButton label="Create a schedule" operation="SetSchedule">
      {(close) => <ScheduleForm close={close} onSaved={(name) => go(`/${schedulePath(name)}`)} />}
    </DialogButton>
  );
}
