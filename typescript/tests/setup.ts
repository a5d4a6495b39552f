// Vitest runs this before each test file, and its hook after those of the file.
import { afterAll } from "vitest";
import { reportCpu } from "./cpu_report.js";

afterAll(({ file }) => reportCpu(file.filepath));
