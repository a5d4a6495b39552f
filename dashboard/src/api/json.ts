// JSON.parse rounds large numbers and reorders keys, so users' JSON is kept as the text that the node sent.
import { createScanner, findNodeAtLocation, parseTree, type Node } from "jsonc-parser";

/** One JSON value of a user, as it was written. */
export type JsonText = string;

/** Where a task, plan or worker holds users' JSON. */
const recordPaths = ["item", "spec.payload", "spec.arguments", "spec.metadata", "result.payload"];
const parameterPaths = ["parameters.*.default_value", "parameters.*.allowed_values"];
/** Where a response holds users' JSON; "*" stands for every item of a list. */
const userPaths = [
  ...["", "plan.", "tasks.*.", "plans.*.", "workers.*."].flatMap((owner) => recordPaths.map((path) => owner + path)),
  ...["", "document."].flatMap((owner) => parameterPaths.map((path) => owner + path)),
  "journal.entries.*.value",
  "journal.entries.*.arguments",
  "items.*.value",
  "values.*.value",
  "schedule.spec.definition.arguments",
  "schedule.spec.task.payload",
].map((path) => path.split("."));
const hasUserKey = /"(?:item|payload|arguments|metadata|value|default_value|allowed_values)":/;

const textOf = (node: Node, text: string): JsonText => text.slice(node.offset, node.offset + node.length);

function keepText(record: Record<string, unknown>, tree: Node, text: string, [name, ...rest]: string[]) {
  if (name === "*") {
    for (const [at, item] of (tree.type === "array" && tree.children?.entries()) || [])
      keepText(record[at] as Record<string, unknown>, item, text, rest);
    return;
  }
  const node = findNodeAtLocation(tree, [name]);
  if (node && rest.length > 0) keepText(record[name] as Record<string, unknown>, node, text, rest);
  else if (node) record[name] = textOf(node, text);
}

/** Parses a response. Users' JSON in it becomes JsonText. */
export function parseResponse(text: string): unknown {
  const response = JSON.parse(text);
  const tree = hasUserKey.test(text) ? parseTree(text) : undefined;
  if (tree) for (const path of userPaths) keepText(response, tree, text, path);
  return response;
}

/** The items of a JSON list. */
export const itemsOf = (list: JsonText): JsonText[] =>
  (parseTree(list)?.children ?? []).map((item) => textOf(item, list));

/** The members of a JSON object. */
export const membersOf = (object: JsonText): [string, JsonText][] =>
  (parseTree(object)?.children ?? []).map(({ children = [] }) => [children[0].value, textOf(children[1], object)]);

/** `object` with some members replaced, or removed if they are undefined. All others keep their text. */
export function withMembers(object: JsonText, changes: Record<string, JsonText | undefined>): JsonText {
  const members = [...new Map([...membersOf(object), ...Object.entries(changes)])].filter(
    ([, value]) => value !== undefined,
  );
  return `{${members.map(([name, value]) => `${JSON.stringify(name)}:${value}`).join(",")}}`;
}

/** Returns `text` if it is one JSON value, and throws an error that names `field` if not. */
export function checkJson(
  field: string,
  text: string,
  hint = "this is not valid JSON. Put text in double quotes.",
): JsonText {
  try {
    JSON.parse(text);
  } catch {
    throw new Error(`${field}: ${hint}`);
  }
  return text;
}

/** A request body that is already JSON. */
export class JsonBody {
  constructor(readonly text: string) {}
}

/** A request body with `fields`, and with users' JSON exactly as it was typed. */
export function withJson(fields: object, values: Record<string, JsonText>): JsonBody {
  const members = [
    JSON.stringify(fields).slice(1, -1),
    ...Object.entries(values).map(([name, text]) => `"${name}":${checkJson(name, text)}`),
  ];
  return new JsonBody(`{${members.filter(Boolean).join(",")}}`);
}

/** The value with one member per line. A string is returned without its quotes and escapes. */
export function indentJson(text: JsonText): string {
  if (text.startsWith('"')) return JSON.parse(text);
  const scanner = createScanner(text, true);
  let indented = "";
  let depth = 0;
  let previous = "";
  for (scanner.scan(); scanner.getTokenOffset() < text.length; scanner.scan()) {
    const token = text.slice(scanner.getTokenOffset(), scanner.getPosition());
    const follows = { open: previous === "{" || previous === "[", comma: previous === "," };
    const closes = token === "}" || token === "]";
    depth += Number(follows.open) - Number(closes);
    if (follows.comma || follows.open !== closes) indented += `\n${"  ".repeat(depth)}`;
    indented += token === ":" ? ": " : token;
    previous = token;
  }
  return indented;
}

/** The value as it is typed in a form: indented, and still JSON. */
export const editableJson = (text: JsonText = ""): string => (text.startsWith('"') ? text : indentJson(text));
