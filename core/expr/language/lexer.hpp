#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/value.hpp"

namespace hive::expr {

/// A place in a text as people count: lines, and characters in the line, both from 1.
struct text_place {
  std::uint32_t line = 1;
  std::uint32_t column = 1;

  /// Moves behind `text`.
  void pass(std::string_view text);
};

/// "column 5", and with the line where it is not the first.
std::string to_text(text_place place);

/// invalid_argument: "column 5: there is no ...".
error refuse_at(text_place place, const std::string& what);

enum class token_kind : std::uint8_t { end, name, quoted_name, literal, sign };

/// A word of an expression. `text` is a name or a sign: one of
/// ( ) [ ] { } . , : ? + - * / % ! < > <= >= == != && || in. Of the others it is as they are written.
struct token {
  token_kind kind = token_kind::end;
  std::string_view text;
  text_place place;
  std::size_t offset = 0;
  value constant;  // of a literal
};

/// Cuts an expression into words. The text, which must be UTF-8, must outlive it and its tokens.
class lexer {
 public:
  lexer(std::string_view text, text_place begin) : text_(text), place_(begin) {}

  /// Errors are invalid_argument, with the place.
  result<token> next();

  /// What comes behind a minus: if it is a number, then the negative one, so that the smallest integer can be written.
  result<token> next_after_minus();

 private:
  [[nodiscard]] bool sees_number() const;
  void skip_space();
  result<token> string(std::size_t quote_offset);
  result<token> number(bool is_negative);
  result<token> quoted_name();
  result<token> name();
  result<token> sign();
  /// The token that ends at `end`, behind which the lexer then stands.
  token take(token_kind kind, std::size_t end, value constant = {});
  [[nodiscard]] error refuse(const std::string& what) const { return refuse_at(place_, what); }
  [[nodiscard]] std::string_view rest() const { return text_.substr(offset_); }

  std::string_view text_;
  std::size_t offset_ = 0;
  text_place place_;
};

/// Words of CEL that no name may be, though a field may.
bool is_reserved(std::string_view name);

}  // namespace hive::expr
