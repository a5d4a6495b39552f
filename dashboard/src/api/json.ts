// JSON.parse rounds large numbers and reorders keys, so users' JSON is kept as the text that the node sent.
import { createScanner, findNodeAtLocation, parseTree, type Node } from "jsonc-parser";

/** One JSON value of a user, as it was written. */
export type JsonText = string;

/** Where a task, plan or worker holds users' JSON. */
const userPaths = [["item"], ["spec", "payload"], ["spec", "arguments"], ["spec", "metadata"], ["result", "payload"]];
const hasUserKey = /"(?:item|payload|arguments|metadata)":/;

function keepText(record: Record<string, unknown>, tree: Node, text: string) {
  for (const path of userPaths) {
    const node = findNodeAtLocation(tree, path);
    const owner = (path.length === 1 ? record : record[path[0]]) as Record<string, unknown>;
    if (node) owner[path[path.length - 1]] = text.slice(node.offset, node.offset + node.length);
  }
}

/** Parses a response. Users' JSON in it, and in the tasks, plans and workers that it lists, becomes JsonText. */
export function parseResponse(text: string): unknown {
  const response = JSON.parse(text);
  const tree = hasUserKey.test(text) ? parseTree(text) : undefined;
  if (!tree) return response;
  keepText(response, tree, text);
  const plan = findNodeAtLocation(tree, ["plan"]);
  if (plan) keepText(response.plan, plan, text);
  for (const list of ["tasks", "plans", "workers"]) {
    for (const [at, node] of findNodeAtLocation(tree, [list])?.children?.entries() ?? []) keepText(response[list][at], node, text);
  }
  return response;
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
