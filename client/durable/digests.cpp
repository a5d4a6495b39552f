#include "client/durable/digests.hpp"

#include <algorithm>
#include <string_view>
#include <vector>

#include "base/file_tree.hpp"
#include "base/json_scanner.hpp"

namespace hive::durable {
namespace {

constexpr std::size_t digest_bytes = 32;
/// A longer list or object is replaced by its hash, so that deep nesting does not copy it again and again.
constexpr std::size_t plain_bytes_max = 256;

/// No such text is a prefix of another, so parts need no separators.
std::string tagged(char tag, std::string_view text) {
  return tag + std::to_string(text.size()) + ":" + std::string{text};
}

/// Encodes the value that begins with `token`. The JSON must be valid, which also bounds the recursion.
std::string normal_form(json_scanner& scanner, json_token token) {
  if (token == json_token::string || token == json_token::key) return tagged('s', json_string_value(scanner.token()));
  if (token == json_token::number || token == json_token::literal) return tagged('v', scanner.token());
  const bool is_object = token == json_token::begin_object;
  std::vector<std::string> members;
  std::string text;
  for (token = scanner.next(); token != json_token::end_object && token != json_token::end_list;
       token = scanner.next()) {
    std::string& to = is_object ? members.emplace_back() : text;
    to += normal_form(scanner, token);
    if (is_object) to += normal_form(scanner, scanner.next());
  }
  std::ranges::sort(members);
  for (const std::string& member : members) text += member;
  if (text.size() > plain_bytes_max) text = sha256_hex(text);
  return tagged(is_object ? 'o' : 'l', text);
}

std::string argument_form(std::string_view bytes) {
  if (bytes.empty()) bytes = "null";
  if (!check_json(bytes)) return tagged('b', bytes);
  json_scanner scanner{bytes};
  return normal_form(scanner, scanner.next());
}

std::string arguments_form(const v1::TaskSpec& task) {
  std::string text = argument_form(task.payload());
  if (!task.has_fan_out()) return text;
  const v1::FanOut& array = task.fan_out();
  text += "a" + argument_form(array.items()) + argument_form(array.exclude()) + argument_form(array.include());
  for (const auto& axis : array.axes()) text += tagged('x', axis.name()) + argument_form(axis.values());
  if (array.has_range_first())
    text += tagged('r', std::to_string(array.range_first()) + " " + std::to_string(array.range_last()));
  return text;
}

}  // namespace

std::string fingerprint_of(const v1::JournalRecord::Call& call) {
  if (!call.definition().empty()) return sha256_hex(argument_form(call.arguments()));
  if (!call.has_plan()) return sha256_hex(arguments_form(call.task()));
  std::string text;
  for (const auto& step : call.plan().steps()) {
    if (!step.task().payload().empty() || step.task().has_fan_out()) text += arguments_form(step.task());
  }
  return sha256_hex(text);
}

std::string fingerprint_of(std::string_view arguments) {
  return arguments.empty() ? std::string{} : sha256_hex(argument_form(arguments));
}

std::string digest_of(const std::string& fingerprint, std::uint32_t earlier) {
  return sha256_hex(fingerprint + "#" + std::to_string(earlier)).substr(0, digest_bytes);
}

}  // namespace hive::durable
