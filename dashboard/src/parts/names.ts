// Names for tasks and runs, made from their arguments. They are only shown, and never stored.
import { findNodeAtLocation, type Node, parseTree } from "jsonc-parser";
import type { JsonText } from "../api/json";
import type { Task } from "../api/types";

const valueLettersMax = 40;
const argumentsLettersMax = 80;
/** A name ends up in the browser's history and on shared screens. */
const secretName = /password|passwd|secret|token|authorization|credential|(api|private|access)[_-]?key/i;
const urlPassword = /(:\/\/[^\s/:]*:)[^\s/]+@/g;

function shorten(text: string, lettersMax: number): string {
  const letters = [...text.slice(0, 2 * lettersMax + 1)];
  return letters.length > lettersMax ? `${letters.slice(0, lettersMax - 1).join("")}…` : letters.join("");
}

function shortValue(node: Node, json: JsonText, depth: number): string {
  if (node.type === "string") return JSON.stringify(shorten(node.value.replace(urlPassword, "$1…@"), valueLettersMax));
  if (!node.children) return shorten(json.slice(node.offset, node.offset + node.length), valueLettersMax);
  if (node.type === "property") {
    const [name, value] = node.children;
    return `${name.value}=${value.type !== "number" && secretName.test(name.value) ? "…" : shortValue(value, json, depth)}`;
  }
  const inner = depth > 1 && node.children.length > 0 ? "…" : shortList(node.children, json, depth + 1);
  return node.type === "array" ? `[${inner}]` : `{${inner}}`;
}

function shortList(nodes: Node[], json: JsonText, depth: number): string {
  const texts = nodes.slice(0, argumentsLettersMax).map((node) => shortValue(node, json, depth));
  return shorten(texts.join(", "), depth === 0 ? argumentsLettersMax : valueLettersMax);
}

const djangoFields: Record<string, string> = {
  args: "array",
  kwargs: "object",
  backend: "string",
  enqueued_at: "string",
};

/** The arguments in the payload of a Django task, which omits its empty fields. Undefined for other payloads. */
function djangoArguments(payload: Node): Node[] | undefined {
  const [args, kwargs, time] = ["args", "kwargs", "enqueued_at"].map((name) => findNodeAtLocation(payload, [name]));
  const fits = payload.children?.every(({ children: [name, value] = [] }) => djangoFields[name.value] === value.type);
  return fits && (args || kwargs || time) ? [...(args?.children ?? []), ...(kwargs?.children ?? [])] : undefined;
}

/** `order=17, reason="late"`. Numbers keep their digits. */
export function shortArguments(json: JsonText = "{}"): string {
  const root = parseTree(json);
  if (!root) return "";
  if (root.type !== "object") return shortList([root], json, 0);
  return shortList(djangoArguments(root) ?? root.children ?? [], json, 0);
}

/** The name of an array's item, or else its value. Empty for other tasks. */
export const itemName = (task: Task): string =>
  task.item_name || (task.item?.startsWith('"') ? shorten(JSON.parse(task.item), 200) : shortArguments(task.item));

/** Whether a task has no better name than its type and arguments. */
export const isNamedByCall = ({ spec, status, step_name, item }: Task): boolean =>
  Boolean(spec.type) && !spec.title && !step_name && item === undefined && !status.is_plan_parent;

/** The task's title or step, or else a call such as `refund(order=17)`. The items of an array add their item. */
export function taskTitle(task: Task, givenArguments?: string): string {
  if (isNamedByCall(task)) return `${task.spec.type}(${givenArguments ?? shortArguments(task.spec.payload)})`;
  const name = task.spec.title || task.step_name || task.spec.type || task.id;
  const item = itemName(task);
  // A very short item, such as 1, can be in a title by chance.
  const hasItem =
    name === item ||
    (item.length > 3 && name.includes(item)) ||
    [`[${item}]`, ` ${item}`].some((ending) => name.endsWith(ending));
  return !item || hasItem ? name : `${name} [${item}]`;
}
