// The form that runs a schedule for its times in a past period.
import { nodeTime } from "../api/live";
import { postOnce, Problem } from "../api/request";
import type { Schedule, TriggerScheduleResponse } from "../api/schema_types";
import { tell } from "../parts/actions";
import { dateTime, parseDateTime, zoneName } from "../parts/clock";
import { TextField, useTexts } from "../parts/fields";
import { Back, DialogButton, Form } from "../parts/form";
import { schedulePath } from "../parts/links";
import { plural } from "../parts/text";

function withFormLabels(failure: unknown): never {
  if (failure instanceof Problem)
    failure.message = failure.message.replaceAll("from_unix_ms", "From").replaceAll("to_unix_ms", "Until");
  throw failure;
}

function BackfillForm({
  schedule: { spec },
  close,
  onDone,
}: {
  schedule: Schedule;
  close: () => void;
  onDone: () => void;
}) {
  const [period, bind] = useTexts({ from: "", until: dateTime(nodeTime()) });
  const submit = async (key: string) => {
    const body = { from_at: parseDateTime("From", period.from), to_at: parseDateTime("Until", period.until) };
    if (body.from_at >= body.to_at) throw new Error("From: enter a time before the end of the period.");
    // The page knows the node's clock only roughly, so the node decides close cases.
    if (Date.parse(body.to_at) > nodeTime() + 60_000) throw new Error("Until: enter a time in the past.");
    const { task_ids } = await postOnce<TriggerScheduleResponse>(
      `/${schedulePath(spec.name)}/trigger`,
      body,
      key,
    ).catch(withFormLabels);
    tell(`${plural(task_ids.length, "run")} created`);
    close();
    onDone();
  };
  return (
    <Form label="Start the backfill" onSubmit={submit} buttons={<Back onClick={close} />}>
      <p>
        This creates a run for each scheduled time in the period, even if that time has run before. The runs start{" "}
        {spec.overlap === "allow" ? "all at once" : "one after another"}.
      </p>
      <div class="fields">
        <TextField label="From" required placeholder="YYYY-MM-DD HH:MM" {...bind("from")} />
        <TextField label="Until (not included)" required {...bind("until")} />
      </div>
      <p class="quiet">
        Times without an offset are in {zoneName()}. The period can hold up to {spec.task ? "1,000" : "100"} runs.
      </p>
    </Form>
  );
}

export const BackfillButton = ({ schedule, onDone }: { schedule: Schedule; onDone: () => void }) => (
  <DialogButton label="Backfill" operation="TriggerSchedule">
    {(close) => <BackfillForm schedule={schedule} close={close} onDone={onDone} />}
  </DialogButton>
);
