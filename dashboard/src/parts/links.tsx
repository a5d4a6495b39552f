import { Fragment } from "preact";
import { mayNot } from "../api/caller";
import type { ErrorGroup } from "../api/schema_types";
import type { Task } from "../api/types";
import { workerName } from "../api/workers";
import { dateTime } from "./clock";
import { plural } from "./text";

export const definitionPath = (name: string) => `definitions/${encodeURIComponent(name)}`;
export const schedulePath = (name: string) => `schedules/${encodeURIComponent(name)}`;
export const typePath = (name: string) => `types/${encodeURIComponent(name)}`;
/** A plan with one step open. `step` is its name or the id of its task. */
export const stepPath = (planId: string, step: string) => `plans/${planId}?step=${encodeURIComponent(step)}`;
/** Where a task is best seen: a plan on its own page, and a step in its plan. */
export const taskPath = ({ id, status }: Task) => (status.is_plan_parent ? `plans/${id}` : status.plan_id ? stepPath(status.plan_id, id) : `tasks/${id}`);

/** "in deploy › test, nightly › load and 4 more plans". */
export function FailedPlans({ group, most }: { group: ErrorGroup; most?: number }) {
  const { plan_count } = group;
  const plans = group.plans.slice(0, most);
  return (
    <>
      {plans.map(({ plan_id = "", name, step_name = "" }, at) => (
        <Fragment key={plan_id}>
          {at === 0 ? "in " : ", "}
          <a href={stepPath(plan_id, step_name)}>
            {name || plan_id} › {step_name}
          </a>
        </Fragment>
      ))}
      {plan_count > plans.length && ` and ${plural(plan_count - plans.length, "more plan")}`}
    </>
  );
}

export const TaskLink = ({ id, children }: { id: string; children?: preact.ComponentChildren }) => <a href={`tasks/${id}`}>{children ?? <code>{id}</code>}</a>;

export const WorkerLink = ({ id, name = workerName(id) }: { id: string; name?: string }) => (mayNot("ListWorkers") ? <span>{name}</span> : <a href={`workers?open=${id}`}>{name}</a>);

const parts = /((?:task|worker)-[0-9a-hjkmnp-tv-z]{13}|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z)/;

/** A sentence of the node: ids lead to what they name, times are those of the reader. */
export const Sentence = ({ text }: { text: string }) => (
  <>
    {text.split(parts).map((part, at) => {
      if (at % 2 === 0) return part;
      if (part.startsWith("task-")) return <TaskLink key={at} id={part} />;
      if (part.startsWith("worker-")) return <WorkerLink key={at} id={part} />;
      return <time key={at} dateTime={part}>{dateTime(part)}</time>;
    })}
  </>
);
