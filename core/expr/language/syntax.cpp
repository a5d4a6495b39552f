#include "core/expr/language/syntax.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include "base/nearest_name.hpp"
#include "core/expr/language/string_literal.hpp"
#include "core/expr/notation/characters.hpp"
#include "core/expr/notation/number_text.hpp"

namespace hive::expr {
namespace {

constexpr std::array<std::string_view, 5> macros{"all", "exists", "exists_one", "filter", "map"};

/// How tightly an operation holds its operands together.
enum class binding : std::uint8_t { conditional, any_of, all_of, relation, sum, product, unary, member };

binding binding_of(const node& what) {
  switch (what.kind) {
    case node_kind::conditional:
      return binding::conditional;
    case node_kind::any_of:
      return binding::any_of;
    case node_kind::all_of:
      return binding::all_of;
    case node_kind::negate:
    case node_kind::invert:
      return binding::unary;
    case node_kind::binary:
      if (what.binary <= binary_operator::in) return binding::relation;
      return what.binary <= binary_operator::subtract ? binding::sum : binding::product;
    default:
      return binding::member;
  }
}

class expression_writer {
 public:
  /// In parentheses if it would fall apart where something binds as tightly as `around`.
  void write(const node& what, binding around) {
    const bool is_loose = binding_of(what) < around;
    if (is_loose) out += '(';
    write(what);
    if (is_loose) out += ')';
  }

  std::string out;

 private:
  static binding above(binding which) { return static_cast<binding>(static_cast<int>(which) + 1); }

  void write(const node& what) {
    switch (what.kind) {
      case node_kind::literal:
        return constant(what.constant);
      case node_kind::name:
      case node_kind::variable:
        out += what.path.front();
        return fields(what, 1);
      case node_kind::select:
        write(what.operands[0], binding::member);
        return fields(what, 0);
      case node_kind::index:
        write(what.operands[0], binding::member);
        return operands(what, 1, "[", "]");
      case node_kind::has:
        return operands(what, 0, "has(", ")");
      case node_kind::new_list:
        return operands(what, 0, "[", "]");
      case node_kind::new_map:
        return members(what);
      case node_kind::negate:
      case node_kind::invert:
        return unary(what);
      case node_kind::all_of:
        return chain(what, " && ", binding::relation);
      case node_kind::any_of:
        return chain(what, " || ", binding::all_of);
      case node_kind::conditional:
        return conditional(what);
      case node_kind::binary:
        return binary(what);
      case node_kind::call:
        return call(what);
      case node_kind::macro:
        return macro(what);
    }
  }

  void constant(const value& what) {
    if (what.is_string()) {
      out += string_literal(what.as_string());
      return;
    }
    if (what.is_double() && what.as_double() == 0 && std::signbit(what.as_double())) out += '-';
    const std::string text = what.is_null() ? "null" : expr::to_text(what);
    out += text;
    // 2 would be an integer.
    if (what.is_double() && text.find_first_of(".e") == std::string::npos) out += ".0";
  }

  void fields(const node& what, std::size_t begin) {
    for (std::size_t i = begin; i < what.path.size(); ++i) {
      const std::string& field = what.path[i];
      const bool is_name = !field.empty() && is_name_start(field.front()) &&
                           std::all_of(field.begin(), field.end(), is_name_part) && field != "true" &&
                           field != "false" && field != "null" && field != "in";
      out += is_name ? "." + field : "[" + string_literal(field) + "]";
    }
  }

  void operands(const node& what, std::size_t begin, std::string_view open, std::string_view close) {
    out += open;
    for (std::size_t i = begin; i < what.operands.size(); ++i) {
      if (i > begin) out += ", ";
      write(what.operands[i], binding::conditional);
    }
    out += close;
  }

  void members(const node& what) {
    out += '{';
    for (std::size_t i = 0; i < what.operands.size(); ++i) {
      if (i > 0) out += i % 2 == 0 ? ", " : ": ";
      write(what.operands[i], binding::conditional);
    }
    out += '}';
  }

  void unary(const node& what) {
    const node& operand = what.operands[0];
    out += what.kind == node_kind::negate ? '-' : '!';
    // -5 is a number, -(5) an operation.
    const bool begins_with_number = what.kind == node_kind::negate && starts_with_number(operand);
    if (begins_with_number) out += '(';
    write(operand, binding::unary);
    if (begins_with_number) out += ')';
  }

  static bool starts_with_number(const node& what) {
    const bool is_behind = what.kind == node_kind::select || what.kind == node_kind::index ||
                           what.kind == node_kind::macro || (what.kind == node_kind::call && what.called->is_method);
    if (is_behind) return starts_with_number(what.operands[0]);
    if (what.kind != node_kind::literal) return false;
    const value& number = what.constant;
    return (number.is_int() && number.as_int() >= 0) || (number.is_double() && !std::signbit(number.as_double()));
  }

  void chain(const node& what, std::string_view sign, binding inside) {
    for (std::size_t i = 0; i < what.operands.size(); ++i) {
      if (i > 0) out += sign;
      write(what.operands[i], inside);
    }
  }

  void conditional(const node& what) {
    write(what.operands[0], binding::any_of);
    out += " ? ";
    write(what.operands[1], binding::any_of);
    out += " : ";
    write(what.operands[2], binding::conditional);
  }

  void binary(const node& what) {
    write(what.operands[0], binding_of(what));
    ((out += ' ') += symbol_of(what.binary)) += ' ';
    write(what.operands[1], above(binding_of(what)));
  }

  void call(const node& what) {
    const std::string name{what.called->name};
    if (!what.called->is_method) return operands(what, 0, name + "(", ")");
    write(what.operands[0], binding::member);
    operands(what, 1, "." + name + "(", ")");
  }

  void macro(const node& what) {
    write(what.operands[0], binding::member);
    ((((out += '.') += name_of(what.macro)) += '(') += what.path.front());
    operands(what, 1, ", ", ")");
  }
};

}  // namespace

std::string_view name_of(macro_kind which) { return macros[static_cast<std::size_t>(which)]; }

std::optional<macro_kind> find_macro(std::string_view name) {
  const auto* found = std::find(macros.begin(), macros.end(), name);
  return found == macros.end() ? std::nullopt : std::optional{static_cast<macro_kind>(found - macros.begin())};
}

std::string suggest_function(std::string_view name) {
  std::vector<std::string> names = function_names();
  names.insert(names.end(), macros.begin(), macros.end());
  names.emplace_back("has");
  return did_you_mean(name, names);
}

std::string write_expression(const node& root) {
  expression_writer writer;
  writer.write(root, binding::conditional);
  return std::move(writer.out);
}

std::string suggest_quoted_name(std::string_view source, std::size_t offset) {
  const auto belongs = [](char letter) { return is_name_part(letter) || letter == '.' || letter == '-'; };
  std::size_t begin = offset;
  std::size_t end = offset;
  // Nobody mistypes a longer one, and errors that && and || absorb must be cheap.
  constexpr std::size_t bytes_max = 256;
  while (begin > 0 && belongs(source[begin - 1]) && end - begin <= bytes_max) --begin;
  while (end < source.size() && belongs(source[end]) && end - begin <= bytes_max) ++end;
  if (end - begin > bytes_max) return {};
  std::string suggestion;
  bool is_cut = false;
  for (std::string_view rest = source.substr(begin, end - begin); !rest.empty();) {
    const std::string_view part = rest.substr(0, rest.find('.'));
    rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    const bool has_minus = part.find('-') != std::string_view::npos;
    const bool is_sound = !part.empty() && part.front() != '-' && part.back() != '-';
    if (!is_sound || (has_minus && suggestion.empty())) return {};  // a name itself has no '-'
    is_cut |= has_minus;
    const std::string text{part};
    suggestion += suggestion.empty() ? text : has_minus ? "['" + text + "']" : "." + text;
  }
  return is_cut ? "; write a name that contains '-' as " + suggestion : std::string{};
}

}  // namespace hive::expr
