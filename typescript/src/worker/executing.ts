/** The attempts that the workers of this process are executing. */
export const executing = new Set<object>();
