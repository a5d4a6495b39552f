#include "core/records/file_mentions.hpp"

#include <charconv>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/file_tree.hpp"
#include "core/records/file_rows.hpp"

namespace hive::core {
namespace {

/// Reads text with its JSON escapes decoded, however often the text was escaped.
class unescaping_reader {
 public:
  explicit unescaping_reader(std::string_view text) : rest_(text) {}

  /// Returns 0 at the end, and for an escape that is not ASCII.
  char next() {
    const std::size_t backslashes = rest_.find_first_not_of('\\');
    if (backslashes == std::string_view::npos) return 0;
    const char found = rest_[backslashes];
    rest_.remove_prefix(backslashes + 1);
    if (backslashes == 0) return found;
    if (found == 'n' || found == 'r' || found == 't') return ' ';
    return found == 'u' ? take_code() : found == '"' || found == '\'' ? found : '\0';
  }
  char next_after_spaces() {
    char found = next();
    while (found == ' ' || found == '\n' || found == '\r' || found == '\t') found = next();
    return found;
  }

 private:
  char take_code() {
    constexpr std::size_t code_digits = 4;
    constexpr std::uint32_t ascii_end = 128;
    const std::string_view digits = rest_.substr(0, code_digits);
    std::uint32_t code = 0;
    const char* const end = std::from_chars(digits.data(), digits.data() + digits.size(), code, 16).ptr;
    if (static_cast<std::size_t>(end - digits.data()) != code_digits || code >= ascii_end) return 0;
    rest_.remove_prefix(code_digits);
    return static_cast<char>(code);
  }

  std::string_view rest_;
};

/// Expressions can write strings in single quotes.
bool is_quote_mark(char character) { return character == '"' || character == '\''; }

bool ends_with_quote_mark(std::string_view text) {
  text = text.substr(0, text.find_last_not_of('\\') + 1);
  return !text.empty() && (is_quote_mark(text.back()) || text.ends_with("\\u0022"));
}

/// The hash, if `text` is the part of a reference that follows its dollar sign.
std::optional<std::string> read_mention(std::string_view text, bool needs_outer_quotes) {
  unescaping_reader reader{text};
  for (const char expected : std::string_view{"file"}) {
    if (reader.next() != expected) return std::nullopt;
  }
  if (!is_quote_mark(reader.next()) || reader.next_after_spaces() != ':' || !is_quote_mark(reader.next_after_spaces()))
    return std::nullopt;
  std::string hash(hash_digits, '\0');
  for (char& digit : hash) {
    digit = reader.next();
    if (digit == 0) return std::nullopt;
  }
  if (!is_sha256_hex(hash) || (needs_outer_quotes && !is_quote_mark(reader.next()))) return std::nullopt;
  return hash;
}

void add_mentions(std::string_view text, bool needs_outer_quotes, tree_set& trees) {
  if (text.size() <= hash_digits) return;
  for (const std::string_view dollar : {std::string_view{"$"}, std::string_view{"\\u0024"}}) {
    for (std::size_t at = text.find(dollar); at != std::string_view::npos; at = text.find(dollar, at + 1)) {
      auto hash = read_mention(text.substr(at + dollar.size()), needs_outer_quotes);
      if (hash && (!needs_outer_quotes || ends_with_quote_mark(text.substr(0, at)))) trees.insert(*std::move(hash));
    }
  }
}

}  // namespace

void add_mentioned_files(std::string_view text, tree_set& trees) {
  add_mentions(text, /*needs_outer_quotes=*/true, trees);
}

void add_possible_mentions(std::string_view text, tree_set& trees) {
  add_mentions(text, /*needs_outer_quotes=*/false, trees);
}

}  // namespace hive::core
