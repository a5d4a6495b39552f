// The TypeScript side of python/tests/conformance/test_cpp_values.py.
import { Hive } from "hive-orchestration";

const app = new Hive("typescript", { slots: 2 });

/** Writes the time as a Date does. */
const withDate = ({ value, attachment }) => ({ value: { ...value, at: new Date(value.at) }, attachment });

app.task("echo", withDate);
app.workflow("flow", async (parcel, ctx) =>
  ctx.call("cpp.flow", withDate(await ctx.call("cpp.echo", parcel))),
);

await app.run();
