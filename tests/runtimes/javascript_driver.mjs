// The TypeScript conformance driver, with a record of the runtime.
import "./javascript_runtime.mjs";
import "../conformance/drivers/typescript_driver.mjs";
