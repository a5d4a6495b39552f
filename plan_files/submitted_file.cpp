#include "plan_files/submitted_file.hpp"

#include <string>
#include <string_view>

#include "base/text_file.hpp"
#include "core/validation/text_rules.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/plan_files.hpp"
#include "plan_files/yaml/json_escapes.hpp"
#include "plan_files/yaml/yaml_expansion.hpp"
#include "plan_files/yaml/yaml_reader.hpp"

namespace hive::plan_files {
namespace {

constexpr expanded_size submitted_size_max{2'000'000, 64 << 20};
constexpr std::size_t submitted_path_bytes_max = 1'024;

/// Takes the text's expanded size out of `left`, and returns the text without a byte order mark.
result<std::string_view> admit_text(std::string_view text, const std::string& name, expanded_size& left) {
  text = without_byte_order_mark(text);
  try {
    const auto converted = json_as_yaml(text);
    const expanded_size size = measure_expansion(converted ? std::string_view{*converted} : text, name, left);
    left = {left.values - size.values, left.bytes - size.bytes};
    return text;
  } catch (const refusal& refused) {
    return refused.failure;
  }
}

}  // namespace

result<packed_plan> read_submitted_file(const v1::PlanFile& file) {
  const std::string name = file.name().empty() ? "plan" : file.name();
  if (auto named = core::check_name(name, submitted_path_bytes_max, "file.name"); !named) return named.failure();
  expanded_size left = submitted_size_max;
  const auto text = admit_text(file.text(), name, left);
  if (!text) return text.failure();
  auto plan = read_plan(*text, name);
  if (plan && plan->head().name().empty()) plan->head().set_name(plan_name_of(name));
  return plan;
}

}  // namespace hive::plan_files
