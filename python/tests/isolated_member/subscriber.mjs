// Prints the names of events, and the state of a task once it has ended.
import { Client } from "../../../typescript/dist/index.js";

const client = new Client();
client.waitForTask(process.argv.at(-1)).then((task) => console.log(`task ${task.status.state}`));
for await (const event of client.events({ names: ["note.*"], after: "e0" })) console.log(event.name);
