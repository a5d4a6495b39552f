// libFuzzer target (scripts/dev/stress/fuzz shell) for the scanner of shell scripts. It runs no shell. The input is a
// value, a byte 0xFF, and a script with a NUL wherever the value goes.
#include <algorithm>
#include <cctype>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <vector>

#include "core/expr/shell/shell_context.hpp"
#include "core/expr/shell/shell_script.hpp"

namespace {

using namespace hive;

constexpr std::string_view probe_mark = "\xFF";

/// Fills `script`, followed by a probe whose form shows the context at the end. Returns that form.
std::optional<std::string> probe_after(const std::string& script, const std::string& text, bool is_quoted) {
  expr::shell_value one;
  one.text = is_quoted ? expr::as_shell_text(text, expr::shell_context::word) : text;
  one.has_quote = one.is_quote = one.is_trusted = is_quoted;
  std::vector values(static_cast<std::size_t>(std::count(script.begin(), script.end(), expr::shell_hole)), one);
  values.emplace_back().text = "a;'\"`\\\nb";
  expr::budget cost;
  const auto filled =
      expr::fill_shell_script(script + "\n: " + std::string{probe_mark} + expr::shell_hole, values, cost);
  if (!filled) return std::nullopt;
  const std::size_t mark = filled->rfind(probe_mark);
  if (filled->find(expr::shell_hole) != std::string::npos || mark == std::string::npos) std::abort();
  // In `sh -c VALUE` the value is code, which submit warns of, so it may change the context.
  const auto is_code = [](const expr::shell_value& value) { return !value.evaluator.empty(); };
  if (std::any_of(values.begin(), values.end() - 1, is_code)) return std::nullopt;
  return filled->substr(mark);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::size_t split = input.find(probe_mark);
  if (split == std::string_view::npos) return 0;
  std::string value{input.substr(0, split)};
  std::erase(value, expr::shell_hole);
  const std::string script{input.substr(split + 1)};
  if (!value.empty()) (void)probe_after(script, value, false);
  // Whatever a quoted value contains, it leaves the rest of the script in the same context. The added characters keep
  // it from naming a shell, and both forms have the same letters, because after `sh -` those are options.
  std::string letters = value;
  std::erase_if(letters, [](char one) { return std::isalpha(static_cast<unsigned char>(one)) == 0; });
  const auto hostile = probe_after(script, "%=" + value + "%", true);
  const auto plain = probe_after(script, "%=" + letters + "%", true);
  if (hostile && plain && *hostile != *plain) std::abort();
  return 0;
}
