#include "core/expr/language/parser.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/nearest_name.hpp"
#include "base/utf8.hpp"

namespace hive::expr {
namespace {

struct operator_row {
  std::string_view sign;
  std::uint8_t level;
  binary_operator which;
};

constexpr std::uint8_t level_relation = 0;
constexpr std::array<operator_row, 12> operators{{
    {"==", 0, binary_operator::equal},
    {"!=", 0, binary_operator::not_equal},
    {"<", 0, binary_operator::less},
    {"<=", 0, binary_operator::less_or_equal},
    {">", 0, binary_operator::greater},
    {">=", 0, binary_operator::greater_or_equal},
    {"in", 0, binary_operator::in},
    {"+", 1, binary_operator::add},
    {"-", 1, binary_operator::subtract},
    {"*", 2, binary_operator::multiply},
    {"/", 2, binary_operator::divide},
    {"%", 2, binary_operator::remainder},
}};

/// Recursive descent; each function reads what CEL's grammar calls so, and leaves the word behind it in current_.
class parser {
 public:
  parser(std::string_view text, text_place begin) : words_(text, begin), text_(text) {}

  /// Up to the end, or up to }}, which is not passed.
  result<node> whole(bool is_embedded) {
    if (const auto first = advance(); !first) return first.failure();
    auto root = conditional();
    if (!root) return root;
    const bool is_end = is_embedded ? sees("}") && text_.substr(current_.offset, 2) == "}}" : sees_end();
    return is_end ? std::move(root) : refuse_rest();
  }

  [[nodiscard]] const token& current() const { return current_; }

 private:
  result<void> advance() {
    auto next = words_.next();
    if (!next) return next.failure();
    current_ = std::move(*next);
    return {};
  }
  [[nodiscard]] bool sees(std::string_view sign) const {
    return current_.kind == token_kind::sign && current_.text == sign;
  }
  [[nodiscard]] bool sees_end() const { return current_.kind == token_kind::end; }
  [[nodiscard]] error refuse(const std::string& what) const { return refuse_at(current_.place, what); }
  [[nodiscard]] std::string shown() const {
    return sees_end() ? "the end" : "'" + std::string{cut_utf8(current_.text, 32)} + "'";
  }
  result<void> expect(std::string_view sign) {
    if (!sees(sign)) return refuse("expected '" + std::string{sign} + "', found " + shown());
    return advance();
  }

  [[nodiscard]] error refuse_rest() const {
    static constexpr std::array<std::array<std::string_view, 2>, 3> words{{{"and", "&&"}, {"or", "||"}, {"not", "!"}}};
    std::string message = "expected an operator or the end, found " + shown();
    for (const auto& [word, sign] : words) {
      if (current_.text == word) message += "; did you mean '" + std::string{sign} + "'?";
    }
    return refuse(message);
  }

  [[nodiscard]] node make(node_kind kind, const token& at) const {
    node made;
    made.kind = kind;
    made.place = at.place;
    made.offset = at.offset;
    return made;
  }

  /// Adds an operand; refuses a tree that grows too deep, which recursion over it relies on.
  result<void> add(node& to, node operand) const {
    to.depth = std::max(to.depth, operand.depth + 1);
    if (to.depth > nesting_max) return refuse_at(to.place, "operations are nested more than 64 levels deep");
    to.operands.push_back(std::move(operand));
    return {};
  }

  result<node> nested(result<node> (parser::*rule)()) {
    if (nesting_ == nesting_max) return refuse("expressions are nested more than 64 levels deep");
    ++nesting_;
    auto what = (this->*rule)();
    --nesting_;
    return what;
  }

  result<node> conditional() {
    auto condition = any_of();
    if (!condition || !sees("?")) return condition;
    node made = make(node_kind::conditional, current_);
    if (const auto added = add(made, std::move(*condition)); !added) return added.failure();
    if (const auto next = advance(); !next) return next.failure();
    auto then = any_of();
    if (!then) return then;
    if (const auto added = add(made, std::move(*then)); !added) return added.failure();
    if (const auto colon = expect(":"); !colon) return colon.failure();
    auto otherwise = nested(&parser::conditional);
    if (!otherwise) return otherwise;
    if (const auto added = add(made, std::move(*otherwise)); !added) return added.failure();
    return made;
  }

  result<node> any_of() { return logic("||", node_kind::any_of, &parser::all_of); }
  result<node> all_of() { return logic("&&", node_kind::all_of, &parser::relation); }
  result<node> relation() { return binary(level_relation); }

  /// A chain is one node, so that a long list of conditions is not deep.
  result<node> logic(std::string_view sign, node_kind kind, result<node> (parser::*rule)()) {
    auto first = (this->*rule)();
    if (!first || !sees(sign)) return first;
    node made = make(kind, current_);
    if (const auto added = add(made, std::move(*first)); !added) return added.failure();
    while (sees(sign)) {
      if (const auto next = advance(); !next) return next.failure();
      auto operand = (this->*rule)();
      if (!operand) return operand;
      if (const auto added = add(made, std::move(*operand)); !added) return added.failure();
    }
    return made;
  }

  [[nodiscard]] const operator_row* sees_operator() const {
    if (current_.kind != token_kind::sign) return nullptr;
    const auto* found = std::find_if(operators.begin(), operators.end(),
                                     [&](const operator_row& row) { return row.sign == current_.text; });
    return found == operators.end() ? nullptr : found;
  }

  /// Operators that bind as strongly as `level` or more; those that bind alike are taken from the left.
  result<node> binary(std::uint8_t level) {
    auto left = unary();
    while (left) {
      const operator_row* row = sees_operator();
      if (row == nullptr || row->level < level) break;
      node made = make(node_kind::binary, current_);
      made.binary = row->which;
      if (const auto next = advance(); !next) return next.failure();
      auto right = binary(row->level + 1);
      if (!right) return right;
      if (const auto added = add(made, std::move(*left)); !added) return added.failure();
      if (const auto added = add(made, std::move(*right)); !added) return added.failure();
      left = std::move(made);
    }
    return left;
  }

  result<node> unary() {
    const bool is_minus = sees("-");
    if (!is_minus && !sees("!")) return member();
    node made = make(is_minus ? node_kind::negate : node_kind::invert, current_);
    auto next = is_minus ? words_.next_after_minus() : words_.next();
    if (!next) return next.failure();
    current_ = std::move(*next);
    const value& constant = current_.constant;
    const bool is_number = is_minus && (constant.is_int() || constant.is_double());
    if (is_number) return member();
    auto operand = nested(&parser::unary);
    if (!operand) return operand;
    if (const auto added = add(made, std::move(*operand)); !added) return added.failure();
    return made;
  }

  /// A primary with .field, .function() and [index] behind it.
  result<node> member() {
    auto what = primary();
    while (what && (sees(".") || sees("["))) {
      what = sees(".") ? behind_point(std::move(*what)) : behind_bracket(std::move(*what));
    }
    return what;
  }

  result<node> behind_point(node receiver) {
    if (const auto next = advance(); !next) return next.failure();
    const token field = current_;
    const bool is_quoted = field.kind == token_kind::quoted_name;
    if (field.kind != token_kind::name && !is_quoted) return refuse("expected a field name, found " + shown());
    if (const auto next = advance(); !next) return next.failure();
    if (!is_quoted && sees("(")) return call(field, &receiver);
    return select(std::move(receiver), field,
                  std::string{is_quoted ? field.text.substr(1, field.text.size() - 2) : field.text});
  }

  result<node> behind_bracket(node receiver) {
    const token bracket = current_;
    if (const auto next = advance(); !next) return next.failure();
    auto index = nested(&parser::conditional);
    if (!index) return index;
    if (const auto closed = expect("]"); !closed) return closed.failure();
    if (index->kind == node_kind::literal && index->constant.is_string()) {
      return select(std::move(receiver), bracket, index->constant.as_string());
    }
    node made = make(node_kind::index, bracket);
    if (const auto added = add(made, std::move(receiver)); !added) return added.failure();
    if (const auto added = add(made, std::move(*index)); !added) return added.failure();
    return made;
  }

  /// Constant fields behind a name belong to it, so that a scope sees them.
  result<node> select(node receiver, const token& at, std::string field) {
    if (receiver.kind == node_kind::name || receiver.kind == node_kind::select) {
      receiver.path.push_back(std::move(field));
      return receiver;
    }
    node made = make(node_kind::select, at);
    made.path.push_back(std::move(field));
    if (const auto added = add(made, std::move(receiver)); !added) return added.failure();
    return made;
  }

  result<node> primary() {
    const token first = current_;
    if (first.kind == token_kind::literal) {
      node made = make(node_kind::literal, first);
      made.constant = first.constant;
      if (const auto next = advance(); !next) return next.failure();
      return made;
    }
    if (first.kind == token_kind::name) {
      if (const auto next = advance(); !next) return next.failure();
      return sees("(") ? call(first, nullptr) : name(first);
    }
    if (sees("[")) return elements(make(node_kind::new_list, first), "]");
    if (sees("{")) return elements(make(node_kind::new_map, first), "}");
    if (!sees("(")) return refuse("expected a value, found " + shown());
    if (const auto next = advance(); !next) return next.failure();
    auto inside = nested(&parser::conditional);
    if (!inside) return inside;
    if (const auto closed = expect(")"); !closed) return closed.failure();
    return inside;
  }

  result<node> name(const token& word) {
    if (is_reserved(word.text)) return refuse_at(word.place, "'" + std::string{word.text} + "' is a reserved word");
    const auto bound = std::find(variables_.rbegin(), variables_.rend(), word.text);
    node made = make(bound == variables_.rend() ? node_kind::name : node_kind::variable, word);
    made.path.emplace_back(word.text);
    made.slot = static_cast<std::uint32_t>(variables_.rend() - bound - 1);
    return made;
  }

  /// Those of a list, of a map, or a function's arguments, with the brackets around them.
  result<node> elements(node made, std::string_view end) {
    if (const auto next = advance(); !next) return next.failure();
    while (!sees(end)) {
      if (const auto added = element(made); !added) return added.failure();
      if (made.kind == node_kind::new_map) {
        if (const auto colon = expect(":"); !colon) return colon.failure();
        if (const auto added = element(made); !added) return added.failure();
      }
      if (!sees(",")) break;
      if (const auto next = advance(); !next) return next.failure();
      // A comma may stand behind the last element, but not behind the last argument.
      const bool is_list = made.kind == node_kind::new_list || made.kind == node_kind::new_map;
      if (!is_list && sees(end)) return refuse("expected an argument, found " + shown());
    }
    if (const auto closed = expect(end); !closed) return closed.failure();
    return made;
  }

  result<void> element(node& to) {
    auto what = nested(&parser::conditional);
    return what ? add(to, std::move(*what)) : what.failure();
  }

  /// f(...), or receiver.f(...).
  result<node> call(const token& name, node* receiver) {
    if (const auto which = find_macro(name.text); receiver != nullptr && which) {
      return macro(name, *which, std::move(*receiver));
    }
    if (receiver == nullptr && name.text == "has") return has(name);
    node made = make(node_kind::call, name);
    made.called = find_function(name.text);
    if (made.called == nullptr) {
      const std::string hint = suggest_function(name.text);
      return refuse_at(name.place, "there is no function '" + std::string{cut_utf8(name.text, 64)} + "'" + hint);
    }
    if (receiver != nullptr) {
      if (const auto added = add(made, std::move(*receiver)); !added) return added.failure();
    }
    auto whole = elements(std::move(made), ")");
    return whole ? check_call(std::move(*whole)) : whole;
  }

  static result<node> check_call(node made) {
    const function& called = *made.called;
    if (made.operands.size() < called.arguments_min || made.operands.size() > called.arguments_max) {
      return refuse_at(made.place, "wrong number of arguments; usage: " + std::string{called.usage});
    }
    const bool has_pattern = called.name == "matches" && made.operands[1].constant.is_string();
    if (has_pattern) {
      auto pattern = regex::parse(made.operands[1].constant.as_string());
      if (!pattern) return refuse_at(made.operands[1].place, pattern.failure().message);
      made.pattern = std::make_shared<const regex>(std::move(*pattern));
    }
    return made;
  }

  result<node> has(const token& name) {
    auto made = elements(make(node_kind::has, name), ")");
    if (!made) return made;
    const bool is_field = made->operands.size() == 1 &&
                          (made->operands[0].kind == node_kind::select ||
                           (made->operands[0].kind == node_kind::name && made->operands[0].path.size() > 1));
    return is_field ? std::move(made) : refuse_at(name.place, "has() takes a field, as in has(params.target)");
  }

  result<node> macro(const token& name, macro_kind which, node range) {
    if (const auto next = advance(); !next) return next.failure();
    const token variable = current_;
    if (variable.kind != token_kind::name || is_reserved(variable.text)) {
      return refuse("expected a variable name, as in LIST." + std::string{name.text} + "(x, x > 1)");
    }
    if (const auto next = advance(); !next) return next.failure();
    node made = make(node_kind::macro, name);
    made.macro = which;
    made.path.emplace_back(variable.text);
    made.slot = static_cast<std::uint32_t>(variables_.size());
    if (const auto added = add(made, std::move(range)); !added) return added.failure();
    if (!sees(",")) return refuse("expected ',', found " + shown());
    variables_.push_back(variable.text);
    const std::size_t operands_max = which == macro_kind::convert ? 3 : 2;
    while (sees(",") && made.operands.size() < operands_max) {
      if (const auto next = advance(); !next) return next.failure();
      if (const auto added = element(made); !added) return added.failure();
    }
    variables_.pop_back();
    if (const auto closed = expect(")"); !closed) return closed.failure();
    return made;
  }

  lexer words_;
  std::string_view text_;
  token current_;
  std::size_t nesting_ = 0;
  std::vector<std::string_view> variables_;  // that macros around this place bind
};

error refuse_length(text_place begin) { return refuse_at(begin, "the expression is longer than 4096 bytes"); }

}  // namespace

result<syntax_tree> parse_expression(std::string_view source) {
  if (source.size() > source_bytes_max) return refuse_length({});
  if (!is_utf8(source)) return error{errc::invalid_argument, "the expression is not UTF-8", {}};
  auto root = parser{source, {}}.whole(false);
  if (!root) return root.failure();
  return syntax_tree{std::move(*root), std::string{source}};
}

result<embedded_expression> parse_embedded_expression(std::string_view text, text_place begin) {
  const bool is_cut = text.size() > source_bytes_max + 2;
  const std::string_view source = cut_utf8(text, source_bytes_max + 2);
  parser words{source, begin};
  auto root = words.whole(true);
  if (root) {
    const std::size_t end = words.current().offset;
    return embedded_expression{{std::move(*root), std::string{source.substr(0, end)}}, end + 2};
  }
  // Whatever was expected where the text ends: the end is what is missing.
  if (source.find("}}") != std::string_view::npos) return root.failure();
  return is_cut ? refuse_length(begin) : refuse_at(begin, "'${{' without '}}'");
}

}  // namespace hive::expr
