#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "plan_files/argo/scope.hpp"

// Source: expressions of Argo are those of github.com/expr-lang/expr. What both languages write alike is kept as it
// stands.

namespace hive::plan_files {
namespace {

struct other_word {
  std::string_view theirs;
  std::string_view ours;
};

constexpr std::array functions{other_word{"asInt", "int"},
                               other_word{"int", "int"},
                               other_word{"asFloat", "double"},
                               other_word{"float", "double"},
                               other_word{"string", "string"},
                               other_word{"toJson", "string"},
                               other_word{"toJSON", "string"},
                               other_word{"len", "size"},
                               other_word{"lower", "lowerAscii"},
                               other_word{"upper", "upperAscii"},
                               other_word{"split", "split"},
                               other_word{"join", "join"},
                               other_word{"sprig.lower", "lowerAscii"},
                               other_word{"sprig.upper", "upperAscii"}};
constexpr std::array other_words{other_word{"and", "&&"},  other_word{"or", "||"},     other_word{"not", "!"},
                                 other_word{"in", "in"},   other_word{"true", "true"}, other_word{"false", "false"},
                                 other_word{"nil", "null"}};
constexpr std::array<std::string_view, 21> symbols{"==", "!=", "<=", ">=", "&&", "||", "<", ">", "!", "+", "-",
                                                   "*",  "/",  "%",  "(",  ")",  "[",  "]", ",", "?", ":"};
constexpr std::array<std::string_view, 4> foreign_symbols{"??", "?.", "**", "=>"};

bool is_letter(char letter) { return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_'; }
bool is_digit(char letter) { return std::isdigit(static_cast<unsigned char>(letter)) != 0; }
bool is_space(char letter) { return std::isspace(static_cast<unsigned char>(letter)) != 0; }

template <std::size_t count>
std::string_view ours_for(const std::array<other_word, count>& known, std::string_view theirs) {
  const auto found = std::find_if(known.begin(), known.end(), [&](const auto& word) { return word.theirs == theirs; });
  return found == known.end() ? std::string_view{} : found->ours;
}

class expression_translator {
 public:
  expression_translator(std::string_view text, const argo_scope& scope) : rest_(text), scope_(scope) {}

  std::string translate() {
    while (!rest_.empty()) translate_next();
    const std::size_t first = made_.find_first_not_of(' ');
    if (first == std::string::npos) throw argo_unsupported{"the expression is empty"};
    return made_.substr(first, made_.find_last_not_of(' ') - first + 1);
  }

 private:
  std::string take(std::size_t count) {
    std::string taken{rest_.substr(0, count)};
    rest_.remove_prefix(count);
    return taken;
  }

  template <class Condition>
  std::string take_while(const Condition& condition) {
    return take(static_cast<std::size_t>(std::find_if_not(rest_.begin(), rest_.end(), condition) - rest_.begin()));
  }

  void translate_next() {
    const char letter = rest_.front();
    if (is_space(letter)) {
      take_while(is_space);
      made_ += ' ';
    } else if (letter == '\'' || letter == '"') {
      made_ += text_literal(take_text());
    } else if (is_digit(letter)) {
      made_ += take_while([](char one) { return is_digit(one) || one == '.'; });
    } else if (is_letter(letter)) {
      translate_name();
    } else {
      for (const std::string_view symbol : foreign_symbols) {
        if (rest_.starts_with(symbol)) refuse_part(symbol);
      }
      const auto found =
          std::find_if(symbols.begin(), symbols.end(), [&](std::string_view one) { return rest_.starts_with(one); });
      if (found == symbols.end()) refuse_part(rest_.substr(0, 1));
      made_ += take(found->size());
    }
  }

  [[noreturn]] static void refuse_part(std::string_view part) {
    throw argo_unsupported{"'" + std::string{part} + "' is not supported in expressions"};
  }

  std::string take_text() {
    const char quote = take(1).front();
    std::string text;
    while (!rest_.empty() && rest_.front() != quote) {
      if (rest_.front() == '\\' && rest_.size() > 1) {
        take(1);
        if (is_letter(rest_.front())) refuse_part("\\" + std::string{rest_.front()});
      }
      text += take(1);
    }
    if (rest_.empty()) throw argo_unsupported{"the expression has an unclosed quote"};
    take(1);
    return text;
  }

  /// steps['a'].outputs.result as {"steps", "a", "outputs", "result"}.
  std::vector<std::string> take_path() {
    std::vector<std::string> path{take_while(is_letter)};
    while (rest_.size() > 1) {
      if (rest_[0] == '.' && is_letter(rest_[1])) {
        take(1);
        path.push_back(take_while(is_letter));
      } else if (rest_[0] == '[' && (rest_[1] == '\'' || rest_[1] == '"')) {
        take(1);
        path.push_back(take_text());
        if (!rest_.starts_with(']')) refuse_part("[");
        take(1);
      } else {
        break;
      }
    }
    return path;
  }

  void translate_name() {
    const std::vector<std::string> path = take_path();
    std::string name = path.front();
    for (std::size_t i = 1; i < path.size(); ++i) name += "." + path[i];
    if (rest_.starts_with('(')) {
      const std::string_view function = ours_for(functions, name);
      if (function.empty()) refuse_part(name + "()");
      made_ += function;
      return;
    }
    if (const std::string_view word = ours_for(other_words, name); !word.empty()) {
      made_ += word;
      return;
    }
    const argo_text value = look_up(path, scope_);
    const bool is_item = path.front() == "item" && value.size() == 1;
    const std::string text = is_item && !is_constant(value) ? value[0].text : as_expression(value);
    made_ += value.size() > 1 ? "(" + text + ")" : text;
  }

  std::string_view rest_;
  const argo_scope& scope_;
  std::string made_;
};

}  // namespace

std::string translate_expression(std::string_view text, const argo_scope& scope) {
  if (text.find("{{") == std::string_view::npos) return expression_translator{text, scope}.translate();
  const argo_text replaced = substitute(text, scope);
  if (!is_constant(replaced)) throw argo_unsupported{"a tag inside an expression must be a constant"};
  return expression_translator{constant_of(replaced), scope}.translate();
}

}  // namespace hive::plan_files
