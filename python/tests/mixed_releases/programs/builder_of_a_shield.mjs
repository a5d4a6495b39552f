// A shield returns a query builder, which the workflow then changes and runs twice.
const hive = await import(process.env.PACKAGE);

class Query {
  limit = 0;

  // biome-ignore lint/suspicious/noThenProperty: awaiting a builder runs its query
  then(onRows) {
    onRows(this.limit);
  }
}

const report = hive.workflow("report", async (_, ctx) => {
  const original = new Query();
  const query = ctx.shield(() => original);
  const rows = [];
  for (const limit of [1, 2]) {
    query.limit = limit;
    rows.push(await ctx.step("read", () => query));
  }
  return `same=${query === original} rows=${rows}`;
});

console.log(await report.invoke());
