#include "tests/core/expr/reference_evaluator.hpp"

#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>

namespace hive::test {
namespace {

using nlohmann::json;
__extension__ using wide = __int128;

bool same(const json& left, const json& right) {
  // A long double holds every integer of 64 bits.
  if (left.is_number() && right.is_number()) return left.get<long double>() == right.get<long double>();
  if (left.type() != right.type()) return false;
  if (!left.is_array()) return left == right;
  if (left.size() != right.size()) return false;
  for (std::size_t i = 0; i < left.size(); ++i) {
    if (!same(left[i], right[i])) return false;
  }
  return true;
}

bool less(const json& left, const json& right) {
  if (left.is_number() && right.is_number()) return left.get<long double>() < right.get<long double>();
  if (left.is_string() && right.is_string()) return left.get<std::string>() < right.get<std::string>();
  if (left.is_boolean() && right.is_boolean()) return !left.get<bool>() && right.get<bool>();
  throw evaluation_failed{};
}

json calculate(char sign, wide left, wide right) {
  if (right == 0 && (sign == '/' || sign == '%')) throw evaluation_failed{};
  // INT64_MIN % -1 is an error too, as in CEL.
  if (sign == '%' && left / right > std::numeric_limits<std::int64_t>::max()) throw evaluation_failed{};
  const wide number = sign == '+'   ? left + right
                      : sign == '-' ? left - right
                      : sign == '*' ? left * right
                      : sign == '/' ? left / right
                                    : left % right;
  if (number > std::numeric_limits<std::int64_t>::max() || number < std::numeric_limits<std::int64_t>::min()) {
    throw evaluation_failed{};
  }
  return static_cast<std::int64_t>(number);
}

json calculate(char sign, double left, double right) {
  if (sign == '%') throw evaluation_failed{};
  const double number = sign == '+'   ? left + right
                        : sign == '-' ? left - right
                        : sign == '*' ? left * right
                                      : left / right;
  if (!std::isfinite(number)) throw evaluation_failed{};
  return number;
}

json calculate(char sign, const json& left, const json& right) {
  if (left.is_number_integer() && right.is_number_integer()) {
    return calculate(sign, wide{left.get<std::int64_t>()}, wide{right.get<std::int64_t>()});
  }
  if (left.is_number_float() && right.is_number_float())
    return calculate(sign, left.get<double>(), right.get<double>());
  if (sign != '+' || left.type() != right.type()) throw evaluation_failed{};
  if (left.is_string()) return left.get<std::string>() + right.get<std::string>();
  if (!left.is_array()) throw evaluation_failed{};
  json both = left;
  for (const json& element : right) both.push_back(element);
  return both;
}

bool boolean(const json& what) {
  if (!what.is_boolean()) throw evaluation_failed{};
  return what.get<bool>();
}

/// Whether any of `count` conditions is `decisive`; an error counts only if none is.
template <class Condition>
bool decides(std::size_t count, bool decisive, Condition condition) {
  bool has_failed = false;
  for (std::size_t i = 0; i < count; ++i) {
    try {
      if (condition(i) == decisive) return true;
    } catch (const evaluation_failed&) {
      has_failed = true;
    }
  }
  if (has_failed) throw evaluation_failed{};
  return false;
}

json evaluate_macro(const operation& what, std::vector<json>& variables) {
  const json range = evaluate_reference(what.parts[0], variables);
  if (!range.is_array()) throw evaluation_failed{};
  const auto of = [&](std::size_t index) {
    variables.push_back(range[index]);
    try {
      json made = evaluate_reference(what.parts[1], variables);
      variables.pop_back();
      return made;
    } catch (const evaluation_failed&) {
      variables.pop_back();
      throw;
    }
  };
  const auto holds = [&](std::size_t index) { return boolean(of(index)); };
  if (what.kind == "exists") return decides(range.size(), true, holds);
  if (what.kind == "all") return !decides(range.size(), false, holds);
  json chosen = json::array();
  for (std::size_t i = 0; i < range.size(); ++i) {
    if (what.kind == "map") {
      chosen.push_back(of(i));
    } else if (holds(i)) {
      chosen.push_back(range[i]);
    }
  }
  return what.kind == "exists_one" ? json(chosen.size() == 1) : chosen;
}

bool is_macro(const std::string& kind) {
  return kind == "exists" || kind == "all" || kind == "map" || kind == "filter" || kind == "exists_one";
}

void check_comparable(const json& left, const json& right) {
  const auto clash = [](const json& text, const json& other) {
    return text.is_string() && (other.is_number() || other.is_boolean());
  };
  if (clash(left, right) || clash(right, left)) throw evaluation_failed{};
}

json evaluate_pair(const std::string& kind, const json& left, const json& right) {
  if (kind == "==" || kind == "!=") check_comparable(left, right);
  if (kind == "==") return same(left, right);
  if (kind == "!=") return !same(left, right);
  if (kind == "<") return less(left, right);
  if (kind == ">") return less(right, left);
  if (kind == "<=") return !less(right, left);
  if (kind == ">=") return !less(left, right);
  if (kind == "in") {
    if (!right.is_array()) throw evaluation_failed{};
    bool is_there = false;
    for (const json& element : right) is_there |= same(left, element);
    for (std::size_t i = 0; !is_there && i < right.size(); ++i) check_comparable(left, right[i]);
    return is_there;
  }
  if (kind == "[]") {
    for (std::size_t i = 0; left.is_array() && i < left.size(); ++i) {
      if (same(right, i)) return left[i];
    }
    throw evaluation_failed{};
  }
  return calculate(kind[0], left, right);
}

}  // namespace

json evaluate_reference(const operation& what, std::vector<json>& variables) {
  const auto part = [&](std::size_t index) { return evaluate_reference(what.parts[index], variables); };
  if (what.kind == "constant") return what.constant;
  if (what.kind == "variable") return variables[what.constant.get<std::size_t>()];
  if (is_macro(what.kind)) return evaluate_macro(what, variables);
  const auto holds = [&](std::size_t index) { return boolean(part(index)); };
  if (what.kind == "||") return decides(2, true, holds);
  if (what.kind == "&&") return !decides(2, false, holds);
  if (what.kind == "?") return part(holds(0) ? 1 : 2);
  if (what.kind == "!") return !holds(0);
  if (what.kind == "list") {
    json elements = json::array();
    for (std::size_t i = 0; i < what.parts.size(); ++i) elements.push_back(part(i));
    return elements;
  }
  if (what.kind == "size") {
    const json of = part(0);
    if (!of.is_array() && !of.is_string()) throw evaluation_failed{};
    return static_cast<std::int64_t>(of.is_array() ? of.size() : of.get<std::string>().size());
  }
  const json left = part(0);
  return evaluate_pair(what.kind, left, part(1));
}

std::string source_of(const operation& what) {
  const auto part = [&](std::size_t index) { return source_of(what.parts[index]); };
  if (what.kind == "constant")
    return what.constant.is_number() ? "(" + what.constant.dump() + ")" : what.constant.dump();
  if (what.kind == "variable") return "v" + what.constant.dump();
  if (is_macro(what.kind)) return part(0) + "." + what.kind + "(v" + what.constant.dump() + ", " + part(1) + ")";
  if (what.kind == "?") return "(" + part(0) + " ? " + part(1) + " : " + part(2) + ")";
  if (what.kind == "!") return "(!" + part(0) + ")";
  if (what.kind == "size") return "size(" + part(0) + ")";
  if (what.kind == "[]") return part(0) + "[" + part(1) + "]";
  if (what.kind != "list") return "(" + part(0) + " " + what.kind + " " + part(1) + ")";
  std::string elements;
  for (std::size_t i = 0; i < what.parts.size(); ++i) elements += (i > 0 ? ", " : "") + part(i);
  return "[" + elements + "]";
}

operation operation_generator::any(int depth) { return of(static_cast<type>(below(4)), depth); }

operation operation_generator::of(type wanted, int depth) {
  if (below(20) == 0) wanted = static_cast<type>(below(4));  // what does not fit must be an error on both sides
  if (depth == 0 || below(6) == 0) return constant(wanted);
  const auto pick = [this](const std::vector<std::string>& kinds) { return kinds[below(kinds.size())]; };
  const auto one = [&](type part) { return of(part, depth - 1); };
  const auto pair = [&](std::string kind, type left, type right) {
    return operation{std::move(kind), {one(left), one(right)}, {}};
  };
  if (below(8) == 0) return {"?", {one(type::boolean), one(wanted), one(wanted)}, {}};
  if (below(10) == 0) return pair("[]", type::sequence, type::number);
  switch (wanted) {
    case type::boolean: {
      const auto operand = static_cast<type>(below(4));
      switch (below(5)) {
        case 0:
          return pair(pick({"&&", "||"}), type::boolean, type::boolean);
        case 1:
          return {"!", {one(type::boolean)}, {}};
        case 2:
          return pair("in", operand, type::sequence);
        case 3:
          return macro(pick({"all", "exists", "exists_one"}), type::boolean, depth);
        default:
          return pair(pick({"==", "!=", "<", "<=", ">", ">="}), operand, operand);
      }
    }
    case type::number:
      if (below(5) == 0) return {"size", {one(below(2) == 0 ? type::text : type::sequence)}, {}};
      return pair(pick({"+", "-", "*", "/", "%"}), type::number, type::number);
    case type::text:
      return pair("+", type::text, type::text);
    default: {
      if (below(4) == 0) return pair("+", type::sequence, type::sequence);
      if (below(2) == 0)
        return below(2) == 0 ? macro("filter", type::boolean, depth) : macro("map", type::number, depth);
      operation made{"list", {}, {}};
      for (std::size_t count = below(5); count > 0; --count) made.parts.push_back(any(depth - 1));
      return made;
    }
  }
}

operation operation_generator::macro(std::string kind, type element, int depth) {
  operation made{std::move(kind), {of(type::sequence, depth - 1)}, variables_};
  ++variables_;
  made.parts.push_back(of(element, depth - 1));
  --variables_;
  return made;
}

operation operation_generator::constant(type wanted) {
  if (variables_ > 0 && below(2) == 0) return {"variable", {}, below(variables_)};
  static const std::vector<std::vector<json>> constants{
      {true, false},
      {0, 1, 2, 3, -1, 7, std::numeric_limits<std::int64_t>::max(), std::numeric_limits<std::int64_t>::min(), 0.5, 2.0,
       -1.5, 9007199254740993, 9007199254740992.0, 1e300},
      {"", "a", "b", "ab", "it's", "\n\\"},
      {json::array(), json::array({1, 2, 3}), json::array({"a", 0.5, nullptr, true}), json::array({json::array({1})})},
  };
  const auto& choices = constants[static_cast<std::size_t>(wanted)];
  return {"constant", {}, choices[below(choices.size())]};
}

}  // namespace hive::test
