#include "client/calls/newer_fields.hpp"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include <google/protobuf/message.h>

#include "base/label_search.hpp"
#include "base/message_parts.hpp"
#include "base/schema_fields.hpp"
#include "base/spec_edits.hpp"
#include "client/calls/request_caller.hpp"
#include "hive/v1/bulk.pb.h"
#include "hive/v1/plan.pb.h"
#include "wire/messages/any_message.hpp"
#include "wire/schema/operations.hpp"

namespace hive {
namespace {

using google::protobuf::Message;

/// Such a node knows no approvers by claim, so claims can be left out. It would ignore a scope.
result<void> adapt_to_release_1_1(Message& request) {
  if (find_request_caller(request).has_scope()) return scopes_are_unknown();
  set_request_caller(request, {});
  const auto* const bulk = dynamic_cast<const v1::StartBulkChangeRequest*>(&request);
  if (bulk != nullptr && !bulk->change().filter().label_contains().empty()) return label_search_in_bulk_change();
  if (auto* const list = dynamic_cast<v1::ListTasksRequest*>(&request)) move_label_search_to_labels(*list);
  return {};
}

/// Whether the request has something that a node of release 1.0.0 would ignore, but that a newer leader heeds at any
/// rules level. The schema cannot say that.
bool needs_release_1_1(Message& request) {
  bool is_needed = false;
  for_each_part<v1::PlanDocument>(request, [&](const auto& plan) { is_needed |= !plan.number_spellings().empty(); });
  for_each_part<v1::ListTasksRequest>(request, [&](const auto& filter) {
    is_needed |= std::ranges::any_of(filter.labels(), [](const v1::Label& label) { return label.key().empty(); });
  });
  return is_needed;
}

}  // namespace

std::uint32_t release_level(const v1::HelloResponse& hello) {
  const std::string_view version = hello.version();
  if (version == "0.1.0") return level_of_release_1(0);  // release 1.0.0 reports this version too
  if (is_release_1_1_or_older(hello)) return level_of_release_1(1);
  std::uint32_t minor = 0;
  if (version.starts_with("1.")) std::from_chars(version.data() + 2, version.data() + version.size(), minor);
  return minor >= 2 ? level_of_release_1(minor) : newest_field_level;
}

result<void> adapt_to_release(caf::message& request, std::uint32_t level) {
  if (level >= newest_field_level || view_message(request) == nullptr) return {};
  Message& message = edit_message(request);
  if (level < level_of_release_1(3)) for_each_part<v1::TaskSpec>(message, merge_context_labels);
  for (std::uint32_t newer = level + 1; newer <= newest_field_level; ++newer) drop_fields_of_level(message, newer);
  if (level < level_of_release_1(2)) {
    if (auto adapted = adapt_to_release_1_1(message); !adapted) return adapted;
  }
  if (const std::uint32_t needed = needed_level(message); needed > level) {
    // A worker can do without a field of its registration, if it learns the path.
    const bool is_worker = dynamic_cast<const v1::RegisterWorkerRequest*>(&message) != nullptr;
    return node_is_too_old(is_worker ? find_field_of_level(message, needed) : name_newest_field(message));
  }
  const schema::operation* const operation = schema::find_operation(*message.GetDescriptor());
  if (operation != nullptr && operation->rules.since() > level) return node_is_too_old();
  if (level < level_of_release_1(1) && needs_release_1_1(message)) return node_is_too_old();
  return {};
}

error scopes_are_unknown() {
  return {errc::failed_precondition, "the leader is too old to limit a caller to a scope: upgrade all nodes first", {}};
}

error node_is_too_old(std::string field) {
  return {errc::failed_precondition,
          "the node is older than this program and would ignore a part of the request: upgrade all nodes first",
          std::move(field)};
}

}  // namespace hive
