// The selected step and the expanded sub-plans of a plan's page. Both are kept in the address.
import { type ComponentChildren, createContext } from "preact";
import { useContext, useMemo } from "preact/hooks";
import { useFields } from "../parts/address";
import { type Outline, stepIndex, stepTask } from "./outline";

/** Each expanded sub-plan costs two requests whenever the page is updated. Expanding another one collapses the oldest. */
const expandedMax = 10;
const taskId = /^task-[0-9a-hjkmnp-tv-z]{13}$/;

export type Selection = ReturnType<typeof useSelection>;

/** `?step=` holds the name of one of the plan's steps, or the id of a task such as an item or a step of a sub-plan. */
export function useSelection(outline?: Outline) {
  const [fields, change] = useFields();
  const step = fields.get("step") ?? "";
  const index = useMemo(() => outline?.shape.names.indexOf(step) ?? -1, [outline?.shape, step]);
  const expanded = (fields.get("expand") ?? "")
    .split(" ")
    .filter((one) => taskId.test(one))
    .slice(-expandedMax);
  const nameOf = (task: string) => outline?.shape.names[stepIndex(outline.plan, task)] ?? task;
  const expandedWith = (task: string, isExpanded: boolean) =>
    [...expanded.filter((one) => one !== task), ...(isExpanded ? [task] : [])].slice(-expandedMax).join(" ");
  return {
    step,
    /** Undefined if no step is selected, or the plan has none of this name. */
    task: outline && index >= 0 ? stepTask(outline.plan, index) : taskId.test(step) ? step : undefined,
    /** The steps and items whose sub-plans are drawn in the graph. */
    expanded,
    /** The tab of the panel. */
    pane: fields.get("pane"),
    open: (task: string, expands = false) =>
      change({ step: nameOf(task), ...(expands && { expand: expandedWith(task, true) }) }, nameOf(task) !== step),
    close: () => change({ step: null, pane: null }, true),
    expand: (task: string, isExpanded: boolean) => change({ expand: expandedWith(task, isExpanded) }),
    showPane: (pane: string) => change({ pane }),
    addressOf: (task: string, within?: string) =>
      `${location.pathname}?${new URLSearchParams({ ...Object.fromEntries(fields), step: nameOf(task), ...(within && { expand: expandedWith(within, true) }) })}`,
  };
}

export const SelectionContext = createContext<Selection | null>(null);

/** Opens the panel on a plan's page, and the task's own page anywhere else. `within` is a step whose sub-plan opens too. */
export function StepLink({ id, within, children }: { id: string; within?: string; children: ComponentChildren }) {
  const selection = useContext(SelectionContext);
  return (
    <a
      href={selection?.addressOf(id, within) ?? `tasks/${id}`}
      class="step-link"
      aria-current={selection?.task === id || undefined}
    >
      {children}
    </a>
  );
}
