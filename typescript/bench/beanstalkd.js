// beanstalkd, through four commands of its text protocol. The commands of a connection are pipelined.
import { connect } from "node:net";
import { createInterface } from "node:readline";

/** Returns a function that sends a command, and resolves to the id and the job in its reply. */
function open(port) {
  const socket = connect({ host: "127.0.0.1", port: Number(port), noDelay: true });
  const waiting = [];
  let words;
  createInterface({ input: socket, crlfDelay: Infinity }).on("line", (line) => {
    const isJob = words !== undefined;
    words ??= line.split(" ");
    if (!isJob && ["RESERVED", "FOUND"].includes(words[0])) return;
    if (!isJob && !["INSERTED", "DELETED", "NOT_FOUND"].includes(words[0])) throw new Error(`beanstalkd: ${line}`);
    waiting.shift()({ id: words[1], job: isJob ? JSON.parse(line) : undefined });
    words = undefined;
  });
  return (command) => {
    socket.write(`${command}\r\n`);
    return new Promise((resolve) => waiting.push(resolve));
  };
}

async function consume(send, handler) {
  for (;;) {
    const { id, job } = await send("reserve");
    handler(job);
    await send(`delete ${id}`);
  }
}

export const beanstalkd = {
  connect(port) {
    const send = open(port);
    const add = (payload) => {
      const job = JSON.stringify(payload);
      return send(`put 0 0 60 ${job.length}\r\n${job}`);
    };
    return {
      add,
      addMany: (payloads) => Promise.all(payloads.map(add)),
      isEmpty: async () => (await send("peek-ready")).job === undefined,
    };
  },
  work(port, slots, handler) {
    for (let slot = 0; slot < slots; slot++) void consume(open(port), handler);
  },
};
