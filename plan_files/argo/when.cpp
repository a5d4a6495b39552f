#include <algorithm>
#include <cstdlib>

#include "base/text.hpp"
#include "plan_files/argo/scope.hpp"

// Source: `when` is replaced tag by tag as text and then read by govaluate (github.com/Knetic/govaluate), where Argo
// takes words without quotes as text.

namespace hive::plan_files {
namespace {

using piece_kind = argo_piece::kind;

struct when_token {
  std::string symbol;  // an operator or a bracket; empty: a word
  argo_text word;
  bool is_quoted = false;
};

/// What stands beside an operator: a word, or what has been made of a part in brackets.
struct operand {
  std::string condition;
  argo_text word;
  bool is_quoted = false;
};

constexpr int when_depth_max = 50;

class when_lexer {
 public:
  std::vector<when_token> read(const argo_text& text) {
    for (const argo_piece& piece : text) {
      if (piece.type != piece_kind::literal) {
        append(word_.word, {piece});
        is_in_word_ = true;
        continue;
      }
      for (std::size_t i = 0; i < piece.text.size(); ++i) i += read_letter(std::string_view{piece.text}.substr(i));
    }
    if (quote_ != 0) throw argo_unsupported{"the condition has an unclosed quote"};
    end_word();
    return std::move(tokens_);
  }

 private:
  /// Reads one letter, and answers how many more it has taken.
  std::size_t read_letter(std::string_view rest) {
    const char letter = rest.front();
    if (quote_ != 0) {
      if (letter == quote_) {
        quote_ = 0;
        end_word();
      } else {
        append(word_.word, literal(rest.substr(0, 1)));
      }
      return 0;
    }
    if (letter == '\'' || letter == '"') {
      end_word();
      quote_ = letter;
      word_.is_quoted = is_in_word_ = true;
      return 0;
    }
    if (std::string_view{" \t\r\n"}.find(letter) != std::string_view::npos) {
      end_word();
      return 0;
    }
    for (const std::string_view symbol :
         {"==", "!=", "<=", ">=", "=~", "!~", "&&", "||", "<", ">", "!", "(", ")", ","}) {
      if (!rest.starts_with(symbol)) continue;
      end_word();
      tokens_.push_back({std::string{symbol}, {}, false});
      return symbol.size() - 1;
    }
    append(word_.word, literal(rest.substr(0, 1)));
    is_in_word_ = true;
    return 0;
  }

  void end_word() {
    if (is_in_word_) tokens_.push_back(std::move(word_));
    word_ = {};
    is_in_word_ = false;
  }

  std::vector<when_token> tokens_;
  when_token word_;
  bool is_in_word_ = false;
  char quote_ = 0;
};

bool is_number(const argo_text& word) {
  return is_constant(word) && !word.empty() && parse_number<double>(constant_of(word));
}

std::string to_number(const argo_text& word) {
  if (is_number(word)) return constant_of(word);
  return "double(" + (word.size() == 1 ? word[0].text : as_expression(word)) + ")";
}

/// "status == 'Failed'" as the condition under which it is.
std::string condition_of_word(const argo_text& choice, const argo_text& word) {
  if (choice.size() != 1 || choice[0].words.empty() || !is_constant(word)) return {};
  for (const auto& [name, condition] : choice[0].words) {
    if (name == constant_of(word)) return condition;
  }
  return "false";
}

std::string equality(const operand& left, const operand& right) {
  for (const auto& [one, other] : {std::pair{&left.word, &right.word}, std::pair{&right.word, &left.word}}) {
    if (std::string found = condition_of_word(*one, *other); !found.empty()) return found;
  }
  if (!is_constant(left.word) || !is_constant(right.word)) {
    return as_expression(left.word) + " == " + as_expression(right.word);
  }
  if (!left.is_quoted && !right.is_quoted && is_number(left.word) && is_number(right.word)) {
    return std::strtod(constant_of(left.word).c_str(), nullptr) == std::strtod(constant_of(right.word).c_str(), nullptr)
               ? "true"
               : "false";
  }
  return constant_of(left.word) == constant_of(right.word) ? "true" : "false";
}

/// Recursive descent; `||` binds less than `&&`.
class when_parser {
 public:
  explicit when_parser(std::vector<when_token> tokens) : tokens_(std::move(tokens)) {}

  std::string read() {
    std::string condition = read_any(0);
    if (next_ != tokens_.size()) refuse_here();
    return condition;
  }

 private:
  [[noreturn]] static void refuse_here() {
    throw argo_unsupported{"a condition can only compare strings and numbers, combined with && || ! ( )"};
  }

  [[nodiscard]] bool is_next(std::string_view symbol) const {
    return next_ < tokens_.size() && tokens_[next_].symbol == symbol;
  }
  bool take(std::string_view symbol) {
    if (!is_next(symbol)) return false;
    ++next_;
    return true;
  }

  std::string read_any(int depth) {
    if (depth > when_depth_max) throw argo_unsupported{"the condition is nested too deeply"};
    std::string condition = read_all(depth);
    while (take("||")) condition = one_holds(condition, read_all(depth));
    return condition;
  }

  std::string read_all(int depth) {
    std::string condition = read_comparison(depth);
    while (take("&&")) condition = both_hold(condition, read_comparison(depth));
    return condition;
  }

  std::string read_comparison(int depth) {
    const operand left = read_operand(depth);
    if (!left.condition.empty()) return left.condition;
    if (next_ < tokens_.size() && !tokens_[next_].is_quoted && tokens_[next_].symbol.empty() &&
        is_constant(tokens_[next_].word) && constant_of(tokens_[next_].word) == "in") {
      ++next_;
      return read_list(left);
    }
    for (const char* symbol : {"==", "!=", "<=", ">=", "<", ">", "=~", "!~"}) {
      if (!take(symbol)) continue;
      const operand right = read_operand(depth);
      if (!right.condition.empty()) refuse_here();
      return compared(left, symbol, right);
    }
    if (is_constant(left.word)) {
      std::string word = constant_of(left.word);
      if (word != "true" && word != "false") refuse_here();
      return word;
    }
    return as_expression(left.word) + " == 'true'";
  }

  operand read_operand(int depth) {
    if (take("!")) {
      if (depth > when_depth_max) throw argo_unsupported{"the condition is nested too deeply"};
      operand denied = read_operand(depth + 1);
      if (denied.condition.empty()) {
        if (is_constant(denied.word)) refuse_here();
        denied.condition = as_expression(denied.word) + " == 'true'";
      }
      return {negated(denied.condition), {}, false};
    }
    if (take("(")) {
      std::string condition = read_any(depth + 1);
      if (!take(")")) refuse_here();
      const bool is_folded = condition == "true" || condition == "false";
      return {is_folded ? condition : "(" + condition + ")", {}, false};
    }
    if (next_ == tokens_.size() || !tokens_[next_].symbol.empty()) refuse_here();
    when_token& token = tokens_[next_++];
    return {{}, std::move(token.word), token.is_quoted};
  }

  std::string read_list(const operand& left) {
    if (!take("(")) refuse_here();
    std::string list;
    do {
      const operand one = read_operand(0);
      if (!one.condition.empty()) refuse_here();
      list += (list.empty() ? "" : ", ") + as_expression(one.word);
    } while (take(","));
    if (!take(")")) refuse_here();
    return as_expression(left.word) + " in [" + list + "]";
  }

  static std::string compared(const operand& left, std::string_view symbol, const operand& right) {
    if (symbol == "==") return equality(left, right);
    if (symbol == "!=") {
      const std::string equal = equality(left, right);
      const std::string sides = as_expression(left.word) + " == " + as_expression(right.word);
      return equal == sides ? as_expression(left.word) + " != " + as_expression(right.word) : negated(equal);
    }
    if (symbol == "=~" || symbol == "!~") {
      const std::string text = as_expression(left.word);
      const std::string found =
          (left.word.size() > 1 ? "(" + text + ")" : text) + ".matches(" + as_expression(right.word) + ")";
      return symbol == "=~" ? found : "!" + found;
    }
    const bool is_text = left.is_quoted || right.is_quoted || (is_constant(left.word) && !is_number(left.word)) ||
                         (is_constant(right.word) && !is_number(right.word));
    const auto side = [&](const operand& one) { return is_text ? as_expression(one.word) : to_number(one.word); };
    return side(left) + " " + std::string{symbol} + " " + side(right);
  }

  std::vector<when_token> tokens_;
  std::size_t next_ = 0;
};

}  // namespace

std::string translate_when(std::string_view text, const argo_scope& scope) {
  const std::string_view whole = trim(text);
  if (whole.empty()) return {};
  const bool is_expression = whole.starts_with("{{=") && whole.find("}}") == whole.size() - 2;
  if (is_expression) return translate_expression(whole.substr(3, whole.size() - 5), scope);
  std::string condition = when_parser{when_lexer{}.read(substitute(whole, scope))}.read();
  return condition == "true" ? std::string{} : condition;
}

}  // namespace hive::plan_files
