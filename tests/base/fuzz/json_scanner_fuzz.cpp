// libFuzzer target (scripts/dev/stress/fuzz json): the scanner must agree with nlohmann's parser on any bytes.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "base/json_scanner.hpp"

namespace {

using nlohmann::json;

void require(bool holds) {
  if (!holds) std::abort();
}

void check_tokens(std::string_view text) {
  hive::json_scanner scanner(text);
  for (auto token = scanner.next(); token != hive::json_token::done; token = scanner.next()) {
    require(token != hive::json_token::invalid && !scanner.token().empty());
    if (token != hive::json_token::key && token != hive::json_token::string) continue;
    const json expected = json::parse(scanner.token());
    const std::string value = hive::json_string_value(scanner.token());
    require(value == expected.get<std::string>());
    std::string written;
    hive::append_json_string(value, written);
    require(written == expected.dump() && written == hive::compact_json(scanner.token()));
  }
}

void check_refused(std::string_view text, const hive::error& failure) {
  // nlohmann has no depth limit, skips a byte order mark, and takes a zero byte for the end.
  const bool may_differ = failure.message.find("nested deeper") != std::string::npos ||
                          text.starts_with("\xEF\xBB\xBF") || text.find('\0') != std::string_view::npos;
  require(may_differ || !json::accept(text));
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto checked = hive::check_json(text); !checked) {
    check_refused(text, checked.failure());
    return 0;
  }
  check_tokens(text);
  const std::string compact = hive::compact_json(text);
  require(compact.size() <= size && compact.find_first_of("\r\n") == std::string::npos);
  require(hive::check_json(compact).has_value() && hive::compact_json(compact) == compact);
  try {
    require(json::parse(text) == json::parse(compact));
  } catch (const json::out_of_range&) {
    return 0;  // a number that no double holds
  }
  return 0;
}
