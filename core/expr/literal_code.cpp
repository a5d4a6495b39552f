#include "core/expr/literal_code.hpp"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/utf8.hpp"
#include "core/expr/process_words.hpp"
#include "core/expr/shell/shell_context.hpp"

namespace hive::expr {
namespace {

constexpr std::size_t shown_source_bytes_max = 100;

std::string shown_source(const expression& embedded) {
  return std::string{cut_utf8(embedded.to_text(), shown_source_bytes_max)};
}

error refuse_expression(const expression& embedded, const std::string& problem) {
  return {errc::invalid_argument, "${{ " + shown_source(embedded) + " }}: in a strict plan, " + problem, {}};
}

result<void> add_literal(const expression& embedded, const value& what, std::string text, shell_code& code) {
  if (embedded.is_call_of("raw")) {
    code.text += text;
    return {};
  }
  shell_value one;
  one.is_quote = embedded.is_call_of("quote");
  if (!one.is_quote && (embedded.calls("raw") || embedded.calls("quote"))) {
    return refuse_expression(embedded,
                             "the whole value is one literal word, so raw() or quote() inside it cannot work; put "
                             "raw() around the whole expression if it is code");
  }
  one.source = shown_source(embedded);
  one.text = std::move(text);
  one.is_list = what.is_list();
  if (one.is_list) one.words = words_of(what);
  code.text += shell_hole;
  code.values.push_back(std::move(one));
  code.expressions.push_back(&embedded);
  return {};
}

}  // namespace

result<shell_code> make_literal_code(const text_template& source, const std::string& program, bool is_shell,
                                     const text_source& text_of, budget& cost, bool follows_groups) {
  const error has_nul{errc::invalid_argument, "shell code cannot contain a NUL character", {}};
  shell_code code;
  std::uint64_t bytes = 0;
  for (const text_template::part& part : source.parts()) {
    if (part.text.find(shell_hole) != std::string::npos) return has_nul;
    code.text += part.text;
    for (const expression& embedded : part.embedded) {
      const auto what = text_of(embedded);
      if (!what) return what.failure();
      std::string text = to_text(*what);
      if (text.find(shell_hole) != std::string::npos) return has_nul;
      bytes += text.size();
      if (bytes > budget::result_bytes_max) return result_too_large();
      if (is_shell) {
        if (auto added = add_literal(embedded, *what, std::move(text), code); !added) return added.failure();
      } else if (embedded.is_call_of("raw") || is_plain_integer(text)) {
        code.text += text;
      } else {
        return not_literal_for(program, shown_source(embedded));
      }
    }
  }
  auto filled = fill_literal_script(code.text, code.values, cost, program, follows_groups);
  if (!filled) return filled.failure();
  if (filled->size() > budget::result_bytes_max) return result_too_large();
  code.text = *std::move(filled);
  return code;
}

bool is_one_expression(const text_template& source) {
  std::size_t count = 0;
  for (const text_template::part& part : source.parts()) {
    if (part.text.find_first_not_of(" \t\r\n") != std::string::npos) return false;
    count += part.embedded.size();
  }
  return count == 1;
}

result<void> check_whole_code(const text_template& source) {
  if (!is_one_expression(source)) return {};
  const expression& embedded = source.parts().front().embedded.front();
  if (embedded.is_call_of("raw")) return {};
  return refuse_expression(embedded, "a value is shell code only if raw() marks it");
}

std::string literal_sample(const expression& embedded, const type_lookup& types) {
  const auto type = embedded.check_types(types);
  if (embedded.is_call_of("int") || embedded.is_call_of("size") || (type && type->is_int())) return "1";
  return embedded.is_call_of("quote") ? "'x'" : "x";
}

}  // namespace hive::expr
