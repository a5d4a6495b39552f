#include "plan_files/submitted_file.hpp"

#include <filesystem>
#include <string>
#include <string_view>

#include "base/text_file.hpp"
#include "core/plan_validation/sub_plan_rules.hpp"
#include "core/validation/text_rules.hpp"
#include "plan_files/file_text.hpp"
#include "plan_files/included_files.hpp"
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
  const include_reader from_request = [&](const std::string& path) -> result<std::string> {
    const auto wanted = (std::filesystem::path{name}.parent_path() / path).lexically_normal();
    for (const v1::IncludedFile& included : file.includes()) {
      if (std::filesystem::path{included.path()}.lexically_normal() != wanted) continue;
      const auto admitted = admit_text(included.text(), wanted.string(), left);
      return admitted ? result<std::string>{std::string{*admitted}} : admitted.failure();
    }
    return error{errc::invalid_argument, wanted.string() + " is not among the includes of the request", {}};
  };
  if (auto wrong = core::check_document_bounds(file.includes_size(), 0)) return *wrong;
  auto plan = read_plan_with_includes(*text, name, from_request);
  if (plan && plan->head().name().empty()) plan->head().set_name(plan_name_of(name));
  return plan;
}

}  // namespace hive::plan_files
