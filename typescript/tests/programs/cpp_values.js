// The TypeScript side of python/tests/conformance/test_cpp_values.py.
import { task, Worker, workflow } from "hive-orchestration";

/** Writes the time as a Date does. */
const withDate = ({ value, attachment }) => ({ value: { ...value, at: new Date(value.at) }, attachment });

const echo = task("typescript.echo", withDate);
const flow = workflow("typescript.flow", async (parcel, ctx) =>
  ctx.call(task("cpp.flow"), withDate(await ctx.call(task("cpp.echo"), parcel))),
);

await new Worker({ tasks: [echo, flow], slots: 2 }).run();
