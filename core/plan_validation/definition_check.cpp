#include "core/plan_validation/definition_check.hpp"

#include <algorithm>

#include "base/argument_limits.hpp"
#include "core/expr/json.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

result<void> check_definition_name(std::string_view name, const core_limits& limits) {
  if (auto named = check_name(name, limits.name_bytes_max, "name"); !named) return named;
  if (name.find_first_of("/@") != std::string_view::npos || name == "." || name == "..")
    return invalid("name", "of a definition cannot contain '/' or '@', or be '.' or '..'; got " + in_quotes(name));
  return {};
}

result<void> check_definition_document(const v1::PlanDocument& document, std::string_view source) {
  const std::string too_large = "of a definition can have at most " + std::to_string(definition_bytes_max) + " bytes";
  if (document.steps_size() > definition_steps_max)
    return invalid_field("steps", "a definition can have at most " + std::to_string(definition_steps_max) + " steps");
  if (document.ByteSizeLong() > definition_bytes_max) return invalid("document", too_large);
  if (source.size() > definition_bytes_max) return invalid("source", too_large);
  if (!document.arguments().empty())
    return invalid("arguments", "belong to a run, not to a definition: give the parameters defaults instead");
  if (!document.targets().empty()) return invalid("targets", "belong to a run, not to a definition");
  return {};
}

void set_call_arguments(const v1::DefinitionCall& call, v1::PlanDocument& document) {
  document.set_arguments(call.arguments());
  auto& spellings = *document.mutable_number_spellings();
  if (!spellings.empty()) {
    // The spelling of a default does not apply to the value that replaces it. resolve_arguments() reports bad JSON.
    expr::budget cost;
    cost.work_left = call.arguments().size();
    if (are_large_arguments(call.arguments().size())) cost.widen();
    if (const auto given = expr::read_json(call.arguments(), cost); given && given->is_map()) {
      const auto is_replaced = [&](const v1::Label& one) { return given->as_map().contains(one.key()); };
      spellings.erase(std::remove_if(spellings.begin(), spellings.end(), is_replaced), spellings.end());
    }
  }
  spellings.MergeFrom(call.number_spellings());
}

result<plan_arguments> resolve_call(const v1::StoredDefinition& stored, const v1::DefinitionCall& call,
                                    const core_limits& limits) {
  if (stored.document().steps_size() > called_steps_max) {
    return invalid_field("name", "a definition that a schedule or a function starts can have at most " +
                                     std::to_string(called_steps_max) + " steps");
  }
  v1::PlanDocument head;
  *head.mutable_parameters() = stored.document().parameters();
  *head.mutable_number_spellings() = stored.document().number_spellings();
  set_call_arguments(call, head);
  return resolve_arguments(head, limits);
}

}  // namespace hive::core
