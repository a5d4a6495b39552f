// libFuzzer target (scripts/dev/stress/fuzz shell) for the scanner of shell scripts. It runs no shell. The input is a
// value, a byte 0xFF, and a script with a NUL wherever the value goes.
#include <algorithm>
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
  one.is_quote = is_quoted;
  std::vector values(static_cast<std::size_t>(std::count(script.begin(), script.end(), expr::shell_hole)), one);
  values.emplace_back().text = "a;'\"`\\\nb";
  expr::budget cost;
  const auto filled =
      expr::fill_literal_script(script + "\n: " + std::string{probe_mark} + expr::shell_hole, values, cost, "bash");
  if (!filled) return std::nullopt;
  const std::size_t mark = filled->rfind(probe_mark);
  if (filled->find(expr::shell_hole) != std::string::npos || mark == std::string::npos) std::abort();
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
  (void)probe_after(script, value, false);
  // Whatever a value contains, it leaves the rest of the script in the same context. The added characters keep it
  // from being an integer.
  for (const bool is_quoted : {false, true}) {
    const auto hostile = probe_after(script, "%=" + value + "%", is_quoted);
    const auto plain = probe_after(script, "%=%", is_quoted);
    if (hostile && plain && *hostile != *plain) std::abort();
  }
  return 0;
}
