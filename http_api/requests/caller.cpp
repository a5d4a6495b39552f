#include "http_api/requests/caller.hpp"

#include <array>
#include <string_view>
#include <utility>

#include "client/calls/call_batchers.hpp"
#include "client/calls/text_rules.hpp"
#include "wire/messages/any_message.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::Message;

/// The front actor of a service.
front front_of(std::string_view service) {
  constexpr std::array<std::pair<std::string_view, front>, 6> fronts{{{"Node", front::node},
                                                                      {"TaskManager", front::task_manager},
                                                                      {"WorkerRegistry", front::worker_registry},
                                                                      {"PlanSupervisor", front::plan_supervisor},
                                                                      {"EventBus", front::event_bus},
                                                                      {"ClusterManager", front::cluster_manager}}};
  for (const auto& [name, actor] : fronts) {
    if (name == service) return actor;
  }
  throw std::logic_error("no front actor serves " + std::string(service));
}

/// Whether a node says that of one item, not of the message that it came in.
bool is_about_item(errc code) {
  return code == errc::invalid_argument || code == errc::not_found || code == errc::already_exists ||
         code == errc::failed_precondition;
}

/// The response that holds just this item, or what it was refused for.
template <class Response, class Item>
std::function<void(result<Item>)> one_item(response_callback done) {
  return [done = std::move(done)](result<Item> item) {
    if (!item && !is_about_item(item.failure().code)) return done(item.failure());
    auto response = std::make_unique<Response>();
    if (item)
      *response->add_items() = std::move(*item);
    else
      *response->add_items()->mutable_status() = to_status(item.failure());
    done(message_ptr(std::move(response)));
  };
}

template <class Request>
std::string asker_of(const Request& request) {
  return request.on_behalf_of_size() > 0 ? request.on_behalf_of(0) : std::string{};
}

/// True if the request is about a single item and has joined others of its kind.
bool join_others(call_batchers& with, const Message& request, const response_callback& done) {
  if (const auto* const create = dynamic_cast<const v1::CreateTasksRequest*>(&request)) {
    if (create->specs_size() != 1) return false;
    with.create->add(create->specs(0), one_item<v1::CreateTasksResponse, v1::TaskResultItem>(done), asker_of(*create));
    return true;
  }
  if (const auto* const get = dynamic_cast<const v1::GetTasksRequest*>(&request)) {
    if (get->task_ids_size() != 1) return false;
    with.get->add({get->task_ids(0), get->with_payload(), get->with_result(), get->with_item_states()},
                  one_item<v1::GetTasksResponse, v1::GetTaskItem>(done));
    return true;
  }
  if (const auto* const update = dynamic_cast<const v1::UpdateTaskStatusesRequest*>(&request)) {
    if (update->updates_size() != 1) return false;
    with.update->add(update->updates(0), one_item<v1::UpdateTaskStatusesResponse, v1::TaskResultItem>(done),
                     asker_of(*update));
    return true;
  }
  if (const auto* const cancel = dynamic_cast<const v1::CancelTasksRequest*>(&request)) {
    if (cancel->task_ids_size() != 1 || !cancel->expected_revision().empty()) return false;
    with.cancel->add({cancel->task_ids(0), cancel->message(), cancel->grace_ms()},
                     one_item<v1::CancelTasksResponse, v1::TaskResultItem>(done), asker_of(*cancel));
    return true;
  }
  if (const auto* const publish = dynamic_cast<const v1::PublishEventsRequest*>(&request)) {
    if (publish->items_size() != 1) return false;
    with.publish->add(publish->items(0), one_item<v1::PublishEventsResponse, v1::PublishResultItem>(done),
                      asker_of(*publish));
    return true;
  }
  return false;
}

/// That the answer to something was lost is said as its timeout where that is the cause.
error in_time(error failure, std::chrono::steady_clock::time_point deadline) {
  const bool is_over = std::chrono::steady_clock::now() >= deadline;
  if (failure.code == errc::unavailable && is_over) failure.code = errc::deadline_exceeded;
  return failure;
}

void send(channel& owner, const schema::operation& what, const Message& request, std::chrono::milliseconds timeout,
          response_callback done) {
  channel::call one;
  one.to = front_of(what.service);
  one.content = pack_message(request);
  one.may_repeat = what.rules.is_repeatable() ? repeat::always : repeat::never;
  one.needs_barrier = what.rules.kind() == v1::Operation::READ && owner.is_linearizable();
  one.deadline = timeout.count() > 0 ? std::chrono::steady_clock::now() + timeout : owner.total_deadline();
  // What is not sent again, or would only be begun anew, has all the time there is.
  const bool is_patient = !what.rules.is_repeatable() || what.rules.kind() == v1::Operation::NODE;
  const std::chrono::milliseconds total{owner.settings().total_timeout_ms};
  one.request_timeout = timeout.count() == 0 && is_patient ? total : timeout;
  one.done = [done = std::move(done), deadline = one.deadline](result<caf::message> reply) {
    if (!reply) return done(in_time(reply.failure(), deadline));
    auto response = unpack_message(*reply);
    if (!response) return done(error{errc::internal, "the node sent an unexpected response", {}});
    done(std::move(response));
  };
  owner.start(std::move(one));
}

/// What travels with others waits as long as they do, and is never about the node itself.
void join_or_send(channel& owner, const schema::operation& what, const Message& request,
                  std::chrono::milliseconds timeout, response_callback done) {
  const bool may_join = timeout.count() == 0 && what.rules.kind() != v1::Operation::NODE;
  if (!may_join || !join_others(owner.batched(), request, done)) send(owner, what, request, timeout, std::move(done));
}

}  // namespace

void call_operation(const std::shared_ptr<channel>& owner, const schema::operation& what, const Message& request,
                    std::chrono::milliseconds timeout, response_callback done) {
  if (auto checked = check_texts(request); !checked) return done(checked.failure());
  join_or_send(*owner, what, request, timeout, std::move(done));
}

}  // namespace hive::gateway
