#include "client/calls/newer_fields.hpp"

#include <algorithm>

#include "base/level_20_fields.hpp"
#include "hive/v1/bulk.pb.h"
#include "hive/v1/limit.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/webhook.pb.h"
#include "wire/messages/any_message.hpp"

namespace hive {
namespace {

template <class List>
bool any_uses_level_20(const List& items) {
  return std::any_of(items.begin(), items.end(), [](const auto& item) { return uses_level_20(item); });
}

}  // namespace

bool uses_newer_fields(const caf::message& request) {
  const auto unpacked = unpack_message(request);
  const google::protobuf::Message* const any = unpacked.get();
  if (const auto* one = dynamic_cast<const v1::CreateTasksRequest*>(any)) return any_uses_level_20(one->specs());
  if (const auto* one = dynamic_cast<const v1::UpdateTaskStatusesRequest*>(any))
    return any_uses_level_20(one->updates());
  if (const auto* one = dynamic_cast<const v1::ListTasksRequest*>(any)) return uses_level_20(*one);
  if (const auto* one = dynamic_cast<const v1::StartBulkChangeRequest*>(any))
    return uses_level_20(one->change().filter());
  if (const auto* one = dynamic_cast<const v1::RegisterWorkerRequest*>(any)) return uses_level_20(one->spec());
  if (const auto* one = dynamic_cast<const v1::ListWorkersRequest*>(any)) return uses_level_20(*one);
  if (const auto* one = dynamic_cast<const v1::PublishEventsRequest*>(any)) return any_uses_level_20(one->items());
  if (const auto* one = dynamic_cast<const v1::ReadEventsRequest*>(any)) return uses_level_20(one->filter());
  if (const auto* one = dynamic_cast<const v1::SetWebhookRequest*>(any)) return uses_level_20(one->webhook().filter());
  if (const auto* one = dynamic_cast<const v1::SetLimitRequest*>(any)) return one->limit().reserve_after_ms() != 0;
  if (const auto* one = dynamic_cast<const v1::SetQueueRequest*>(any)) return one->queue().retention_ms() != 0;
  if (const auto* one = dynamic_cast<const v1::CreatePlanRequest*>(any)) {
    return uses_level_20(one->parent_spec()) || uses_level_20(one->document().steps()) ||
           !one->document().number_spellings().empty();
  }
  if (const auto* one = dynamic_cast<const v1::SetScheduleRequest*>(any)) {
    return uses_level_20(one->spec().task()) || uses_level_20(one->spec().plan().steps()) ||
           !one->spec().plan().number_spellings().empty();
  }
  return false;
}

error node_is_too_old() {
  return {errc::failed_precondition,
          "the node is older than this program and would ignore a part of the request: upgrade all nodes first",
          {}};
}

}  // namespace hive
