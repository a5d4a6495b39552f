// The worker process of measure.js: worker.js SYSTEM ADDRESS SLOTS
import { systems } from "./systems.js";

const [system, address, slots] = process.argv.slice(2);
let left = 0;
const delaysMs = [];

process.on("disconnect", () => process.exit());
process.on("message", ({ count }) => {
  left = count;
  process.send("counting");
});
await systems[system].work(address, Number(slots), ({ dueNs }) => {
  if (dueNs) delaysMs.push(Number(process.hrtime.bigint() - BigInt(dueNs)) / 1e6);
  if (--left === 0) process.send(delaysMs.splice(0));
});
process.send("ready");
