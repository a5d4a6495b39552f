// libFuzzer target (scripts/dev/stress/fuzz expression): any bytes as an expression, a template and JSON. What is an
// expression must be the same one after it was written and read again, and its value must have the type that the
// checker says.
#include <cstdlib>

#include "core/expr/json.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/text_template.hpp"

namespace {

using namespace hive;

/// Each name has a value, by its first letter.
class any_scope final : public expr::scope {
 public:
  static expr::value value_of(const std::string& name) {
    const expr::list values{"text", 7, 0.5, true, expr::list{1, "a"}, expr::map{{"a", 1}}, {}};
    return values[static_cast<unsigned char>(name.front()) % values.size()];
  }
  result<found> find(std::span<const std::string> path, expr::budget&) override {
    return found{value_of(path.front()), 1};
  }
  [[nodiscard]] bool checks_comparisons() const override { return true; }
};

void expect(bool holds) {
  if (!holds) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view source(reinterpret_cast<const char*>(data), size);
  any_scope names;
  expr::budget cost;
  cost.work_left = 5'000;
  (void)expr::read_json(source, cost);
  (void)expr::fill_json_template(source, names, cost);
  if (const auto text = expr::text_template::parse(source)) (void)text->evaluate(names, cost);
  const auto parsed = expr::expression::parse(source);
  if (!parsed) return 0;
  const auto again = expr::expression::parse(parsed->to_text());
  expect(again && again->to_text() == parsed->to_text());
  const auto value = parsed->evaluate(names, cost);
  const auto type = parsed->check_types(
      [](const auto& path) { return path.size() == 1 ? any_scope::value_of(path.front()) : expr::value{}; });
  expect(!value || !type || type->is_null() || type->type_name() == value->type_name());
  return 0;
}
