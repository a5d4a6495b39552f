#include "http_api/requests/caller.hpp"

#include <utility>

#include "client/calls/call_batchers.hpp"
#include "client/calls/request_caller.hpp"
#include "client/calls/text_rules.hpp"
#include "http_api/requests/item_requests.hpp"
#include "wire/messages/any_message.hpp"

namespace hive::gateway {
namespace {

/// That the answer to something was lost is said as its timeout where that is the cause.
error in_time(error failure, std::chrono::steady_clock::time_point deadline) {
  const bool is_over = std::chrono::steady_clock::now() >= deadline;
  if (failure.code == errc::unavailable && is_over) failure.code = errc::deadline_exceeded;
  return failure;
}

/// A repeated update is refused if the first try took effect. The task's state tells whether that is the reason.
void confirm_repeat(channel& owner, const v1::UpdateTaskStatusesRequest& sent, const error& refusal,
                    response_callback done) {
  auto on_item = [done = std::move(done)](result<v1::TaskResultItem> item) {
    if (!item) return done(item.failure());
    auto response = std::make_unique<v1::UpdateTaskStatusesResponse>();
    *response->add_items() = std::move(*item);
    done(message_ptr(std::move(response)));
  };
  confirm_update(*owner.batched().get, sent.updates(0), refusal, std::move(on_item), without_claims(sent.caller()));
}

/// The channel retries a request that is refused as a whole. This does the same when its only item is refused.
void send(const std::shared_ptr<channel>& owner, channel::call one, bool has_items, response_callback done) {
  constexpr std::chrono::milliseconds refused_pause{20};
  one.done = [weak = std::weak_ptr(owner), sent = one, has_items, refused_pause,
              done = std::move(done)](result<caf::message> reply) {
    if (!reply) return done(in_time(reply.failure(), sent.deadline));
    auto response = unpack_message(*std::move(reply));
    if (!response) return done(error{errc::internal, "the node sent an unexpected response", {}});
    const auto item = has_items ? only_item(*response) : response.get();
    const auto open = item ? nullptr : weak.lock();
    if (!open) return done(std::move(response));
    if (is_refused_for_now(item.failure()) && std::chrono::steady_clock::now() + 2 * refused_pause < sent.deadline) {
      open->timers().after(refused_pause, [open, sent, done] { send(open, sent, true, done); });
    } else if (*sent.was_answer_lost && item.failure().code == errc::failed_precondition &&
               sent.content.match_elements<v1::UpdateTaskStatusesRequest>()) {
      confirm_repeat(*open, sent.content.get_as<v1::UpdateTaskStatusesRequest>(0), item.failure(), done);
    } else {
      done(std::move(response));
    }
  };
  owner->start(std::move(one));
}

}  // namespace

void call_operation(const std::shared_ptr<channel>& owner, const schema::operation& what, message_ptr request,
                    std::chrono::milliseconds timeout, response_callback done, std::function<bool()> is_abandoned) {
  if (auto checked = check_texts(*request); !checked) return done(checked.failure());
  channel::call one;
  one.may_repeat = repeat_of(*what.request);
  owner->identify(*request, one.may_repeat);
  one.content = pack_message(std::move(request));
  one.is_abandoned = std::move(is_abandoned);
  one.deadline = timeout.count() > 0 ? std::chrono::steady_clock::now() + timeout : owner->total_deadline();
  // What is not sent again, or would only be begun anew, has all the time there is.
  const bool is_patient = !what.rules.is_repeatable() || what.rules.kind() == v1::Operation::NODE;
  const std::chrono::milliseconds total{owner->settings().total_timeout_ms};
  one.request_timeout = timeout.count() == 0 && is_patient ? total : timeout;
  one.was_answer_lost = std::make_shared<std::atomic<bool>>(false);
  send(owner, std::move(one), !what.rules.item().empty(), std::move(done));
}

}  // namespace hive::gateway
