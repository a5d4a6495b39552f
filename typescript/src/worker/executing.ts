// How many attempts the workers of this process are executing.
let count = 0;

export function countExecuting(change: 1 | -1): void {
  count += change;
}

export function isExecuting(): boolean {
  return count > 0;
}
