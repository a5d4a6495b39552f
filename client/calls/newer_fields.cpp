#include "client/calls/newer_fields.hpp"

#include <utility>

#include "base/schema_fields.hpp"
#include "wire/schema/operations.hpp"

namespace hive {

result<void> check_known_at_level(const google::protobuf::Message& request, std::uint32_t level) {
  if (level >= newest_field_level) return {};
  if (needed_level(request) > level) return node_is_too_old(name_newest_field(request));
  const schema::operation* const operation = schema::find_operation(*request.GetDescriptor());
  if (operation != nullptr && operation->rules.since() > level) return node_is_too_old();
  return {};
}

error node_is_too_old(std::string field) {
  return {errc::failed_precondition,
          "the node is older than this program and would ignore a part of the request: upgrade all nodes first",
          std::move(field)};
}

}  // namespace hive
