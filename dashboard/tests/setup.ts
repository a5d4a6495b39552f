// Vitest runs this before each test file, and its hook after those of the file.
import { afterAll, expect } from "vitest";
import { reportCpu } from "../../typescript/tests/cpu_report";

afterAll(() => reportCpu(String(expect.getState().testPath)));
