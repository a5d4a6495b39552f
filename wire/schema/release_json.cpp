#include "wire/schema/release_json.hpp"

#include <map>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/json_scanner.hpp"

namespace hive::schema {
namespace {

std::string former_value(json_scanner& scanner, json_token first);

std::string former_list(json_scanner& scanner) {
  std::string text = "[";
  for (auto token = scanner.next(); token != json_token::end_list; token = scanner.next()) {
    if (text.size() > 1) text += ',';
    text += former_value(scanner, token);
  }
  return text + ']';
}

/// The ordered objects of nlohmann, which that release used, take quadratic time.
std::string former_object(json_scanner& scanner) {
  std::map<std::string_view, std::string> values;
  std::vector<std::string_view> keys;
  while (scanner.next() == json_token::key) {
    const std::string_view key = scanner.token();
    if (values.insert_or_assign(key, former_value(scanner, scanner.next())).second) keys.push_back(key);
  }
  std::string text = "{";
  for (const std::string_view key : keys) {
    if (text.size() > 1) text += ',';
    text.append(key).append(":").append(values[key]);
  }
  return text + '}';
}

std::string former_value(json_scanner& scanner, json_token first) {
  if (first == json_token::begin_list) return former_list(scanner);
  if (first == json_token::begin_object) return former_object(scanner);
  if (first != json_token::number) return std::string(scanner.token());
  const auto number = nlohmann::ordered_json::parse(scanner.token(), nullptr, false);
  return number.is_discarded() ? std::string(scanner.token()) : number.dump();
}

}  // namespace

std::string as_stored_by_release_1(std::string_view value) {
  const std::string compact = compact_json(value);
  json_scanner scanner(compact);
  return former_value(scanner, scanner.next());
}

}  // namespace hive::schema
