import { signal } from "@preact/signals";
import type { Caller } from "./schema_types";

/** Who looks at the page, and what the node would let them do. It is read with each new event stream. */
export const caller = signal<Caller | null>(null);

export const may = (operation: string) => caller.value?.operations.includes(operation) ?? false;

/** Unlike `!may`, this is false until the caller is known. */
export const mayNot = (operation: string) => caller.value !== null && !may(operation);
