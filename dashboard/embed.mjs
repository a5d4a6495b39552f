// Writes the built files into a C++ source: node embed.mjs DIST FILE
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { extname, join } from "node:path";

const [folder, target] = process.argv.slice(2);
const types = {
  ".css": "text/css; charset=utf-8",
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".svg": "image/svg+xml",
};

const literal = (text) => {
  if (text.includes(')--page--"')) throw new Error("the end of a literal stands in the page");
  return `R"--page--(${text})--page--"sv`;
};

const list = (at) =>
  readdirSync(join(folder, at)).flatMap((name) => {
    const path = `${at}/${name}`;
    return statSync(join(folder, path)).isDirectory() ? list(path) : [path];
  });

const report = readFileSync(join(folder, "report.html"), "utf8").split("@data@");
if (report.length !== 2) throw new Error("report.html has no single place for its data");
const rows = list("")
  .filter((path) => path !== "/report.html")
  .map((path) => {
    const type = types[extname(path)];
    if (!type) throw new Error(`nobody knows the type of ${path}`);
    return `    {"${path}", "${type}", ${literal(readFileSync(join(folder, path), "utf8"))}, ${path.startsWith("/assets/")}},`;
  });

writeFileSync(
  target,
  `// Made by dashboard/embed.mjs.
#include "dashboard/files.hpp"

#include <algorithm>
#include <array>

// The standard asks for no more than 64 KiB; GCC and clang take any length.
#pragma GCC diagnostic ignored "-Woverlength-strings"

namespace hive::dashboard {

// Without the suffix sv, the compiler spends seconds on counting the characters.
using namespace std::string_view_literals;

static const std::array<file, ${rows.length}> files{{
${rows.join("\n")}
}};

const file* find_file(std::string_view path) {
  const auto* const found = std::find_if(files.begin(), files.end(), [path](const file& one) { return one.path == path; });
  return found == files.end() ? nullptr : found;
}

const std::string_view report_head = ${literal(report[0])};
const std::string_view report_tail = ${literal(report[1])};

}  // namespace hive::dashboard
`,
);
