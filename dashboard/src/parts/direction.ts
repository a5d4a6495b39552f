// Keeps users' text from reordering what is next to it, such as a state badge. It applies to every text of the page.
// It also drops terminal escapes, which error messages bring along from a program's output. Preformatted data keeps them.
import { Fragment, h, options, type ComponentChildren } from "preact";
import { withoutEscapes } from "./text";

const controls = /[\u202a-\u202e\u2066-\u2069]/g;
const rightToLeft = /[\u0590-\u08ff\u200f\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
/** Elements that cannot contain a <bdi>, or need none. */
const textOnly = new Set<unknown>(["bdi", "option", "pre", "text", "textarea", "title", "tspan"]);

/** Writes direction controls as escapes, so that they are seen instead of obeyed. */
export const showControls = (text: string) => text.replace(controls, (one) => `\\u${one.charCodeAt(0).toString(16)}`);

function isolate(children: ComponentChildren, mayWrap: boolean): ComponentChildren {
  if (Array.isArray(children)) return children.map((child) => isolate(child, mayWrap));
  if (typeof children !== "string") return children;
  const text = showControls(mayWrap ? withoutEscapes(children) : children);
  return mayWrap && rightToLeft.test(text) ? h("bdi", null, text) : text;
}

/** Call once, before rendering. */
export function isolateText() {
  const next = options.vnode;
  options.vnode = (node) => {
    if (typeof node.type === "string" || node.type === Fragment)
      node.props.children = isolate(node.props.children, !textOnly.has(node.type));
    next?.(node);
  };
}
