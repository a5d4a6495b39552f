// The members of the package's export `outbox`.
export type { Queryable } from "./database.js";
export { Relay, type RelayOptions } from "./relay.js";
export { createTable, discard, listRefused, type RefusedRow, retry, type Status, status, TABLE_SQL } from "./table.js";
export { find, SetAsideError, submit } from "./tasks.js";
