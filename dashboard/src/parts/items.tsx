import { useQuery } from "../api/query";
import type { ItemCounts, Task, TaskList } from "../api/types";
import { Cells } from "../plan/cells";
import { itemStateCounts } from "../plan/groups";
import { StepLink } from "../plan/selection";
import { itemName } from "./names";
import { StateCounts } from "./state";
import { count, plural, words } from "./text";

const failuresMax = 5;

function FailedItems({ array, failed }: { array: string; failed: number }) {
  const filter = `array_id=${array}&state=failed`;
  const items = useQuery<TaskList>(`/tasks?${filter}&limit=${failuresMax}`).data?.tasks ?? [];
  return (
    <ul class="trouble" aria-label="Failed items">
      {items.map((one) => (
        <li key={one.id}>
          <StepLink id={one.id}>{one.item_name || `item ${itemName(one)}`}</StepLink>:{" "}
          {one.status.reason_text || words(one.status.reason)}
        </li>
      ))}
      {failed > failuresMax && (
        <li>
          <a href={`tasks?${filter}`}>Show all {count(failed)} failed items</a>
        </li>
      )}
    </ul>
  );
}

/** The items of an array: how many are in each state, where they are, and links to those that failed. */
export function Items({ array, items }: { array: Task; items: ItemCounts }) {
  const { total } = items;
  return (
    <section>
      <h2>
        <a href={`tasks?array_id=${array.id}`}>{plural(total, "item")}</a>
      </h2>
      <StateCounts label="Items" total={total} counts={itemStateCounts(items)} />
      {items.cached > 0 && <p class="quiet">{plural(items.cached, "item")} came from the cache.</p>}
      {array.item_states && <Cells states={array.item_states} nameOf={(at) => `item ${at}`} />}
      {items.failed > 0 && <FailedItems array={array.id} failed={items.failed} />}
    </section>
  );
}
