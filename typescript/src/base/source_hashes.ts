// Special values of `source_hash`. A prefix says whether the keys of an array's items cover the step that lists them.

/** The prefixes for `itemOnly: true` and `itemOnly: false`. */
export const ITEM_ONLY = "item:";
export const WHOLE_LIST = "list:";
/** The prefix for a handler that seems not to read `ctx.inputs`. */
export const UNREAD_INPUTS = "unread:";
/** What a worker reports instead of the hash if that handler does, so that the result is not stored. */
export const READ_INPUTS = "inputs";
/** The start of a hash that also covers the handler's closure. It follows any prefix, and is a part of the hash. */
export const WITH_CLOSURE = "closure:";

export const VERSION_ADVICE = "set cache.version, and change it with the handler";
