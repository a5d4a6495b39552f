#include "apps/hivectl/definitions/definition_arguments.hpp"

#include <filesystem>
#include <system_error>
#include <utility>

#include "base/text.hpp"
#include "base/utf8.hpp"
#include "core/plan_validation/definition_check.hpp"
#include "plan_files/file_text.hpp"

namespace hive::hivectl {

result<v1::DefinitionCall> parse_definition_name(const std::string& text) {
  const std::size_t at = text.find('@');
  v1::DefinitionCall call;
  call.set_name(text.substr(0, at));
  if (auto named = core::check_definition_name(call.name(), {}); !named) return named.failure();
  if (at == std::string::npos) return call;
  const std::uint32_t version = parse_number<std::uint32_t>(text.substr(at + 1)).value_or(0);
  if (version == 0)
    return error{errc::invalid_argument, "the version in '" + text + "' must be a number from 1", "name"};
  call.set_version(version);
  return call;
}

std::string versioned_name(const std::string& name, std::uint32_t version) {
  return version == 0 ? name : name + "@" + std::to_string(version);
}

result<v1::DefinitionCall> read_definition_call(client& connection, const std::string& text,
                                                const parameter_options& parameters, local_files& files) {
  auto call = parse_definition_name(text);
  if (!call || parameters.empty()) return call;
  const auto stored = connection.get_definition(call->name(), call->version());
  if (!stored) return stored.failure();
  packed_plan plan{stored->document()};
  v1::PlanDocument& head = plan.head();
  head.clear_number_spellings();  // those of the defaults stay with the definition
  if (const auto set = set_plan_arguments(parameters, files, plan); !set) return set.failure();
  if (const auto checked = files.check_links(plan); !checked) return checked.failure();
  call->set_arguments(head.arguments());
  *call->mutable_number_spellings() = head.number_spellings();
  return call;
}

v1::DefinePlanRequest make_define_request(const packed_plan& plan, const std::string& path) {
  v1::DefinePlanRequest request;
  *request.mutable_document() = plan.document();
  std::error_code unknown;
  if (path == "-" || !std::filesystem::is_regular_file(path, unknown)) return request;
  auto text = plan_files::read_file_text(path);
  if (text && text->size() <= core::definition_bytes_max) request.set_source(as_utf8(*std::move(text)));
  return request;
}

}  // namespace hive::hivectl
