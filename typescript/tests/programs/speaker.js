// A worker whose entity streams its answers. While the file in HOLD exists, an answer stops after its second word.
import { existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { Hive } from "hive-orchestration";

const app = new Hive("stage", { workerName: "speaker", slots: 2, grace: "1m" });

app.workflow("speaker", { prefix: false, backoff: "1ms" }, ({ state = { answers: 0 } }, ctx) =>
  ctx.serve(state, {
    async say(state, words) {
      await ctx.step("answer", async () => {
        for (const [index, word] of words.entries()) {
          while (index === 2 && existsSync(process.env.HOLD)) await pause(10);
          ctx.emit(word);
        }
      });
      return ++state.answers;
    },
  }),
);

await app.run();
