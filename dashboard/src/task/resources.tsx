// What a task asks for, what it was given, and what each attempt used.
import type { ResourceShare } from "../api/schema_types";
import type { PastAttempt, Task } from "../api/types";
import { Facts } from "../parts/page";
import { bytes, duration, pairs } from "../parts/text";

const shareText = ({ name, amount, items }: ResourceShare) =>
  `${name}=${name === "memory" ? bytes(Number(amount)) : amount}${items.length > 0 ? ` [${items.join(", ")}]` : ""}`;

export function Resources({ task: { spec, status } }: { task: Task }) {
  const request = [pairs(spec.resources), spec.resource_variants.map((one) => pairs(one.resources)).join(" or ")]
    .filter(Boolean)
    .join("; ");
  if (!request) return null;
  return (
    <Facts
      facts={[
        ["Requested resources", request],
        [`Granted to attempt ${status.attempt}`, status.grant?.shares.map(shareText).join(", ")],
      ]}
    />
  );
}

/** Nothing if the attempt's worker did not measure it. */
export function Usage({
  task: { spec },
  attempt: { usage, started_at, ended_at },
}: {
  task: Task;
  attempt: PastAttempt;
}) {
  if (!usage) return null;
  const requested = (name: string) => {
    const variants =
      spec.resource_variants.length > 0
        ? spec.resource_variants.map((one) => one.resources)
        : [{} as Record<string, string>];
    const amounts = new Set(variants.flatMap((one) => one[name] ?? spec.resources[name] ?? []));
    return amounts.size > 0 && <span class="quiet"> (requested {[...amounts].join(" or ")})</span>;
  };
  const ranMs = started_at && ended_at ? Date.parse(ended_at) - Date.parse(started_at) : 0;
  return (
    <>
      <br />
      Peak memory {bytes(usage.peak_memory_bytes)}
      {requested("memory")}
      {" · "}
      CPU time {duration(usage.cpu_ms)}
      {ranMs > 0 && `, ${(usage.cpu_ms / ranMs).toFixed(2)} CPUs on average`}
      {requested("cpus")}
    </>
  );
}
