// Links from a task or plan to those that it came from, or has started.
import type { Plan, Task } from "../api/types";
import { schedulePath } from "./links";

type Relative = [text: string, href: string | false | undefined];

const Links = ({ links }: { links: Relative[] }) => (
  <>
    {links.map(
      ([text, href]) =>
        href && (
          <span key={text}>
            {" "}
            · <a href={href}>{text}</a>
          </span>
        ),
    )}
  </>
);

const taskPath = (id?: string) => id && `tasks/${id}`;
const planPath = (id?: string) => id && `plans/${id}`;
const scheduleLink = (name?: string): Relative => [`schedule ${name}`, name && schedulePath(name)];

export function TaskRelatives({ task: { id, spec, status } }: { task: Task }) {
  const links: Relative[] = [
    scheduleLink(spec.made_for?.schedule),
    ["its parent", taskPath(status.parent?.task_id)],
    ["its children", status.has_children && !status.sub_plan && `tasks?parent_task_id=${id}`],
    ["its sub-plan", planPath(status.sub_plan?.plan_id)],
    ["its predecessor", taskPath(status.keyed?.continues_task_id)],
    ["its successor", taskPath(status.keyed?.continued_by_task_id)],
    ["rerun of an earlier task", taskPath(status.journal?.rerun_of_task_id)],
    ["reused from an earlier run", taskPath(status.reused_task_id)],
    ["cached from an earlier run", status.reason === "cached" && taskPath(status.cache?.source_task_id)],
  ];
  return <Links links={links} />;
}

export function PlanRelatives({ plan: { spec }, schedule }: { plan: Plan; schedule?: string }) {
  const links: Relative[] = [
    [
      `${spec.definition}@${spec.definition_version}`,
      spec.definition && `definitions/${encodeURIComponent(spec.definition)}?version=${spec.definition_version}`,
    ],
    scheduleLink(schedule),
    ["its parent plan", planPath(spec.parent_plan_id)],
    ["its step there", taskPath(spec.parent_step_id)],
    ["rerun of an earlier plan", planPath(spec.rerun_of_plan_id)],
  ];
  return <Links links={links} />;
}
