#include "client/durable/shown_arguments.hpp"

#include <algorithm>
#include <array>

#include "base/json_scanner.hpp"
#include "base/text.hpp"
#include "base/utf8.hpp"

namespace hive::durable {
namespace {

constexpr std::size_t shown_bytes_max = 1024;
constexpr std::size_t label_bytes_max = 100;

struct shown_limits {
  std::size_t text_bytes;
  std::size_t members;
  std::size_t depth;
};
/// Arguments that do not fit get the next pass.
constexpr std::array<shown_limits, 4> shown_passes{{{1024, 1024, 8}, {200, 20, 4}, {40, 8, 3}, {20, 3, 1}}};

bool is_secret_word(std::string_view word) {
  constexpr std::array keys{"key", "apikey", "accesskey", "privatekey", "secretkey"};
  constexpr std::array endings{"token", "secret",     "passwd", "password",     "passphrase",
                               "pwd",   "credential", "cookie", "authorization"};
  if (word.ends_with('s')) word.remove_suffix(1);
  return std::ranges::find(keys, word) != keys.end() ||
         std::ranges::any_of(endings, [&](const char* ending) { return word.ends_with(ending); });
}

/// Splits the name into words as in "api_key", "apiKey" and "APIKey".
bool is_secret_name(std::string_view name) {
  const auto is_upper = [&](std::size_t at) { return at < name.size() && name[at] >= 'A' && name[at] <= 'Z'; };
  const auto is_lower = [&](std::size_t at) { return at < name.size() && name[at] >= 'a' && name[at] <= 'z'; };
  std::string word;
  for (std::size_t at = 0; at < name.size(); ++at) {
    const bool begins_word = at > 0 && is_upper(at) && (is_lower(at - 1) || (is_lower(at + 1) && is_lower(at + 2)));
    if (begins_word || !(is_upper(at) || is_lower(at))) {
      if (is_secret_word(word)) return true;
      word.clear();
    }
    if (is_upper(at) || is_lower(at)) word += static_cast<char>(name[at] | ' ');
  }
  return is_secret_word(word);
}

void show_text(std::string_view text, std::size_t bytes_max, std::string& to) {
  append_json_string(text.size() > bytes_max ? std::string{cut_utf8(text, bytes_max)} + "..." : std::string{text}, to);
}

void skip_value(json_scanner& from, std::size_t depth) {
  while (from.depth() > depth) from.next();
}

/// Copies the value that begins with `token`. The JSON must be valid. `has_name`: it is inside an object. Returns
/// whether the value names a secret.
bool show_value(json_scanner& from, json_token token, bool has_name, const shown_limits& limits, std::string& to) {
  if (token == json_token::string) {
    const std::string text = json_string_value(from.token());
    show_text(has_name ? text : "<" + plural(text.size(), "byte") + ">", limits.text_bytes, to);
    return text.size() <= label_bytes_max && text.find(' ') == std::string::npos && is_secret_name(text);
  }
  const bool is_object = token == json_token::begin_object;
  if (!is_object && token != json_token::begin_list) {
    to += from.token();
    return false;
  }
  const std::size_t depth = from.depth();
  const std::size_t members_max = depth == 1 ? shown_bytes_max : depth > limits.depth + 1 ? 0 : limits.members;
  to += is_object ? '{' : '[';
  bool is_secret = false;
  for (std::size_t count = 0; token = from.next(), from.depth() >= depth; ++count) {
    if (count > 0) to += ',';
    if (count == members_max || to.size() > shown_bytes_max) {
      to += is_object ? R"("...":"...")" : R"("...")";
      skip_value(from, depth - 1);
      break;
    }
    if (is_object) {
      const std::string name = json_string_value(from.token());
      is_secret = is_secret || is_secret_name(name);
      show_text(name, limits.text_bytes, to);
      to += ':';
      token = from.next();
    }
    if (is_secret) to += R"("***")";
    is_secret = !is_secret && show_value(from, token, has_name || is_object, limits, to);
    skip_value(from, depth);
  }
  to += is_object ? '}' : ']';
  return false;
}

}  // namespace

std::string shown_arguments(std::string_view arguments) {
  if (arguments.empty() || !check_json(arguments)) return {};
  for (const shown_limits& limits : shown_passes) {
    std::string shown;
    json_scanner from{arguments};
    show_value(from, from.next(), /*has_name=*/false, limits, shown);
    if (shown.size() <= shown_bytes_max) return shown;
  }
  return R"(["..."])";
}

std::string describe_difference(const std::string& recorded, const std::string& now) {
  if (recorded == now) return " (they differ in a part that is masked or left out of " + now + ")";
  return " (recorded: " + (recorded.empty() ? "none" : recorded) + "; now: " + (now.empty() ? "none" : now) + ")";
}

}  // namespace hive::durable
