// What is said of the API in other places follows the schema.
#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdlib>
#include <fstream>
#include <set>
#include <sstream>

#include "http_api/openapi/openapi.hpp"
#include "wire/schema/access.hpp"

using namespace hive;

namespace {

std::string operation_table() {
  std::string rows = "\n| request | |\n|---|---|\n";
  for (const auto& one : schema::operations()) {
    if (!one.rules.http().empty()) rows += "| `" + gateway::shown_route(one) + "` | " + one.rules.summary() + " |\n";
  }
  return rows + "\n";
}

/// The operations that the same roles may do, together; in the order of the schema.
std::string role_table() {
  std::vector<std::pair<std::string, std::string>> rows;
  for (const auto& one : schema::operations()) {
    const std::string roles = to_string(schema::allowed_roles(one.rules));
    auto row = std::find_if(rows.begin(), rows.end(), [&](const auto& known) { return known.first == roles; });
    if (row == rows.end()) row = rows.insert(rows.end(), {roles, {}});
    row->second += (row->second.empty() ? "" : ", ") + one.name;
  }
  std::string text = "\n| roles | operations |\n|---|---|\n";
  for (const auto& [roles, names] : rows) text += "| " + roles + " | " + names + " |\n";
  return text + "\n";
}

/// The part of a document that is made by these tests; HIVE_UPDATE_GENERATED writes it anew.
void check_generated(const std::string& document, const std::string& wanted) {
  const std::string path = std::string(HIVE_SOURCE_FOLDER) + "/" + document;
  std::ifstream file(path);
  std::ostringstream read;
  read << file.rdbuf();
  std::string text = read.str();
  const std::string begin = "build/tests/gateway_tests -->\n";
  const auto from = text.find(begin);
  const auto to = text.find("<!-- end -->", from);
  REQUIRE(from != std::string::npos);
  REQUIRE(to != std::string::npos);
  const auto start = from + begin.size();
  if (std::getenv("HIVE_UPDATE_GENERATED") != nullptr) {
    text.replace(start, to - start, wanted);
    std::ofstream(path) << text;
    return;
  }
  CHECK(text.substr(start, to - start) == wanted);
}

void check_references(const nlohmann::ordered_json& value, const nlohmann::ordered_json& schemas) {
  if (value.is_object() && value.contains("$ref")) {
    const auto target = value["$ref"].get<std::string>();
    INFO(target);
    CHECK(schemas.contains(target.substr(target.rfind('/') + 1)));
  }
  if (!value.is_structured()) return;
  for (const auto& part : value) check_references(part, schemas);
}

}  // namespace

TEST_CASE("docs/http.md lists every operation of the schema") { check_generated("docs/http.md", operation_table()); }

TEST_CASE("docs/operations.md says which roles may do which operations") {
  check_generated("docs/operations.md", role_table());
}

TEST_CASE("the description of the API says that a token may be shown, and need not") {
  const auto api = gateway::describe_api("1.2.3");
  CHECK(api["components"]["securitySchemes"]["token"].dump() == R"({"type":"http","scheme":"bearer"})");
  CHECK(api["security"].dump() == R"([{"token":[]},{}])");
}

TEST_CASE("the description of the API names every operation once, and nothing that it does not describe") {
  const auto api = gateway::describe_api("1.2.3");
  CHECK(api["openapi"] == "3.1.0");
  std::set<std::string> names;
  for (const auto& [path, methods] : api["paths"].items()) {
    for (const auto& [method, one] : methods.items()) {
      INFO(method << " " << path);
      CHECK(names.insert(one["operationId"].get<std::string>()).second);
      CHECK_FALSE(one["summary"].get<std::string>().empty());
      CHECK(one["responses"].contains("default"));
    }
  }
  for (const auto& one : schema::operations()) {
    INFO(one.name);
    if (!one.rules.http().empty()) CHECK(names.contains(one.name));
  }
  check_references(api["paths"], api["components"]["schemas"]);
  check_references(api["components"], api["components"]["schemas"]);
}
