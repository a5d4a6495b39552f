#include "client/calls/channel.hpp"

#include <algorithm>
#include <vector>

#include "base/call_id.hpp"
#include "base/forecast_requests.hpp"
#include "client/calls/call_batchers.hpp"
#include "client/calls/call_identity.hpp"
#include "client/calls/newer_fields.hpp"
#include "client/calls/request_caller.hpp"
#include "client/calls/task_busy.hpp"
#include "client/network/forks.hpp"
#include "client/types.hpp"

namespace hive {
namespace {

using std::chrono::steady_clock;

/// Calls beyond the window; more are refused.
constexpr std::size_t queued_calls_max = 10'000;
constexpr milliseconds retry_pause_min{10};
constexpr milliseconds retry_pause_max{500};

// Never destroyed, because a static client may be destroyed later.
const error& closed = *new error{errc::unavailable, "the client was closed", {}};

const google::protobuf::Descriptor& request_type(const channel::call& one) {
  return *view_message(one.content)->GetDescriptor();
}

const caf::strong_actor_ptr& target(const link_session& session, const google::protobuf::Descriptor& request) {
  return receiver_of(request, session.node, session.directory);
}

bool is_interruption(errc code) { return code == errc::unavailable || code == errc::deadline_exceeded; }

milliseconds retry_pause(std::uint32_t tries) {
  return std::min(retry_pause_min * (1 << std::min(tries, 6U)), retry_pause_max);
}

/// The call of an HTTP client, whose other tries may have gone to other nodes.
bool is_forwarded(const v1::CallIdentity& identity) { return identity.request_hash() != 0; }

/// Whether the refusal depends on the state of the cluster, and is the last word on the call.
bool is_final_refusal(const error& refusal, const v1::CallIdentity& identity) {
  if (refusal.code == errc::permission_denied || refusal.field == call_id_header) return false;
  return refusal.field != "upload_id" || !is_forwarded(identity);  // that upload starts again, with the same id
}

result<void> check_settings(const config::client_config& settings) {
  auto positive = [](std::int64_t value, const char* field) -> result<void> {
    if (value > 0) return {};
    return error{errc::invalid_argument, "must be positive", field};
  };
  if (auto ok = positive(settings.request_timeout_ms, "client.request_timeout_ms"); !ok) return ok.failure();
  if (auto ok = positive(settings.total_timeout_ms, "client.total_timeout_ms"); !ok) return ok.failure();
  if (settings.reads != "local" && settings.reads != "linearizable")
    return error{errc::invalid_argument, "must be local or linearizable", "client.reads"};
  return positive(settings.inflight_max, "client.inflight_max");
}

}  // namespace

repeat repeat_of(const google::protobuf::Descriptor& request) {
  return schema::find_operation(request)->rules.is_repeatable() ? repeat::always : repeat::never;
}

result<std::shared_ptr<channel>> channel::open(const config::client_config& settings,
                                               const std::shared_ptr<runtime>& shared, caf::strong_actor_ptr own_node) {
  if (is_forked_child()) return forked_child_error();
  if (auto ok = check_settings(settings); !ok) return ok.failure();
  auto connection = hive::link::open(settings, shared, std::move(own_node));
  if (!connection) return connection.failure();
  auto made = make_shared_in_parent<channel>(*connection, settings);
  made->batchers_ = std::make_unique<call_batchers>(made);
  (*connection)->observe(made);
  return made;
}

channel::channel(std::shared_ptr<hive::link> link, config::client_config settings)
    : link_(std::move(link)),
      settings_(std::move(settings)),
      is_linearizable_(settings_.reads == "linearizable"),
      requester_(link_->shared_ptr(), [](const caf::message&) {}) {}

channel::~channel() {
  // Nobody calls any more: callbacks find the weak reference expired and end their calls themselves.
  if (batchers_) batchers_->close();
  requester_.fail_all(closed);
  for (auto& [number, parked] : parked_) parked.one->done(closed);
  for (auto& one : next_) one->done(closed);
  for (auto& one : queue_) one->done(closed);
}

steady_time channel::total_deadline() const { return steady_clock::now() + milliseconds(settings_.total_timeout_ms); }

void channel::start_request(std::unique_ptr<google::protobuf::Message> request, repeat may_repeat,
                            message_callback done, milliseconds timeout) {
  call one;
  one.content = pack_message(std::move(request));
  one.may_repeat = may_repeat;
  one.deadline = timeout.count() > 0 ? steady_clock::now() + timeout : total_deadline();
  one.request_timeout = timeout;
  one.refused_until = total_deadline();
  one.done = std::move(done);
  start(std::move(one));
}

void channel::start(call request) {
  if (is_forked_child()) return request.done(forked_child_error());
  request.needs_barrier =
      is_linearizable_ && schema::find_operation(request_type(request))->rules.kind() == v1::Operation::READ;
  auto one = std::make_shared<call>(std::move(request));
  if (!one->is_outside_window) {
    std::unique_lock lock(mutex_);
    if (in_flight_ >= settings_.inflight_max) {
      if (queue_.size() < queued_calls_max) {
        queue_.push_back(one);
        return;
      }
      lock.unlock();
      one->done(error{errc::resource_exhausted, "this client has too many pending calls", {}});
      return;
    }
    ++in_flight_;
  }
  attempt(one);
}

std::function<void()> channel::later(const call_ptr& one, void (channel::*continue_with)(const call_ptr&)) {
  return [weak = weak_from_this(), one, continue_with] {
    if (auto self = weak.lock())
      (self.get()->*continue_with)(one);
    else
      one->done(closed);
  };
}

error channel::after_closing(error refusal, const result<v1::CloseCallResponse>& closing) {
  if (closing && closing->had_effect()) refusal.message += " (an earlier try of this call had taken effect)";
  // Any other failure says that the cluster cannot remember calls: it is not upgraded yet, or its storage is full.
  if (closing || !(is_interruption(closing.failure().code) || is_refused_for_now(closing.failure()))) return refusal;
  return {errc::unavailable,
          "the request was refused (" + refusal.message +
              "), but an earlier try may still take effect: " + closing.failure().message,
          {}};
}

error channel::expired(const call& one) const {
  if (one.last.code != errc::none && one.last.code != errc::deadline_exceeded) {
    error failure = one.last;
    failure.message += " (gave up after the total timeout, tries: " + std::to_string(one.tries) + ")";
    return failure;
  }
  if (const auto trouble = link_->last_trouble().why; trouble.code != errc::none && !link_->current())
    return {errc::unavailable, "no connection to " + link_->endpoints() + ": " + trouble.message, trouble.field};
  return {errc::deadline_exceeded, "no answer from " + link_->endpoints() + " in time", {}};
}

void channel::attempt(const call_ptr& one) {
  if (steady_clock::now() >= one->deadline) return finish(one, expired(*one));
  if (one->is_abandoned && one->is_abandoned())
    return finish(one, error{errc::unavailable, "the caller has closed its connection", {}});
  const link_session_ptr session = link_->current();
  if (!session) return park(one);
  if (const auto known = check_known_at_level(*view_message(one->content), release_level(session->hello)); !known)
    return finish(one, known.failure());
  identify_try(*one);
  ++one->tries;
  if (one->needs_barrier)
    send_behind_barrier(one, session);
  else
    send(one, session);
}

void channel::identify(google::protobuf::Message& request, repeat may_repeat) const {
  const v1::CallIdentity* const given = find_call_identity(request);
  if (given == nullptr || !given->id().empty() || may_repeat == repeat::never) return;
  v1::CallIdentity identity;
  identity.set_id(new_call_id());
  identity.set_sent_unix_ms(link_->log_time().now_unix_ms());
  set_call_identity(request, identity);
}

void channel::identify_try(call& one) const {
  const auto* const request = view_message(one.content);
  const v1::CallIdentity* const carried = request == nullptr ? nullptr : find_call_identity(*request);
  if (carried == nullptr) return;
  v1::CallIdentity& identity = one.identity;
  if (one.tries == 0) identity = *carried;
  if (identity.id().empty() && one.may_repeat == repeat::never) return;
  if (identity.id().empty()) identity.set_id(new_call_id());
  if (identity.sent_unix_ms() == 0) identity.set_sent_unix_ms(link_->log_time().now_unix_ms());
  if (carried->id() != identity.id() || carried->sent_unix_ms() != identity.sent_unix_ms())
    set_call_identity(edit_message(one.content), identity);
}

void channel::finish_refused(const call_ptr& one, const error& refusal) {
  const bool may_have_copy = !one->identity.id().empty() && (one->has_unanswered_try || is_forwarded(one->identity));
  if (!may_have_copy || !is_final_refusal(refusal, one->identity)) return finish(one, refusal);
  // A front actor may have refused it without the ledger, which would then know nothing of the call. The call
  // continues as this request, so that it keeps its place among those in flight.
  auto closing = std::make_unique<v1::CloseCallRequest>();
  *closing->mutable_call() = std::exchange(one->identity, {});
  *closing->mutable_refusal() = to_status(refusal);
  set_request_caller(*closing, without_claims(find_request_caller(*view_message(one->content))));
  one->content = pack_message(std::move(closing));
  one->may_repeat = repeat::always;
  one->was_answer_lost = nullptr;
  one->done = [refusal, done = std::move(one->done)](result<caf::message> reply) {
    done(after_closing(refusal, extract<v1::CloseCallResponse>(std::move(reply))));
  };
  attempt(one);
}

steady_time channel::try_deadline(const call& one) const {
  // Another try would begin the whole simulation again, while the node still works on the first.
  if (const auto* const request = view_message(one.content); request != nullptr && asks_for_forecast(*request))
    return one.deadline;
  const auto timeout =
      one.request_timeout.count() > 0 ? one.request_timeout : milliseconds(settings_.request_timeout_ms);
  return std::min(one.deadline, steady_clock::now() + timeout);
}

void channel::send_behind_barrier(const call_ptr& one, const link_session_ptr& session) {
  const auto number = requester_.request(target(*session, *v1::ReadBarrierRequest::descriptor()),
                                         caf::make_message(v1::ReadBarrierRequest{}), try_deadline(*one),
                                         [weak = weak_from_this(), one, session](const result<caf::message>& reply) {
                                           auto self = weak.lock();
                                           if (!self)
                                             one->done(closed);
                                           else if (!reply)
                                             self->on_failure(one, session->generation, reply.failure());
                                           else if (self->link_->current() != session)
                                             self->attempt(one);
                                           else
                                             self->send(one, session);
                                         });
  if (link_->current() != session) requester_.fail(number, {errc::unavailable, "the connection was lost", {}});
}

void channel::send(const call_ptr& one, const link_session_ptr& session) {
  const auto number =
      requester_.request(target(*session, request_type(*one)), one->content, try_deadline(*one),
                         [weak = weak_from_this(), one, generation = session->generation](result<caf::message> reply) {
                           auto self = weak.lock();
                           if (!self)
                             one->done(reply ? std::move(reply) : result<caf::message>(closed));
                           else if (reply)
                             self->finish(one, std::move(reply));
                           else
                             self->on_failure(one, generation, reply.failure());
                         });
  // The session may have ended between the look and the send; then nobody will answer.
  if (link_->current() != session) requester_.fail(number, {errc::unavailable, "the connection was lost", {}});
}

void channel::park(const call_ptr& one) {
  const auto trouble = link_->last_trouble();
  if (trouble.is_refused) return finish(one, trouble.why);
  if (one->last.code == errc::none && trouble.why.code != errc::none)
    one->last = {errc::unavailable, "no connection to " + link_->endpoints() + ": " + trouble.why.message,
                 trouble.why.field};
  std::uint64_t number = 0;
  {
    std::lock_guard lock(mutex_);
    number = next_parked_++;
    parked_.emplace(number, parked_call{one, 0});
  }
  const auto timer = timers().at(one->deadline, [weak = weak_from_this(), number] {
    if (auto self = weak.lock()) self->unpark(number);
  });
  bool is_parked = false;
  {
    std::lock_guard lock(mutex_);
    auto found = parked_.find(number);
    is_parked = found != parked_.end();
    if (is_parked) found->second.timer = timer;
  }
  // The link may have come up between the look and the parking.
  if (is_parked && link_->current()) unpark(number);
}

void channel::unpark(std::uint64_t number) {
  parked_call taken;
  {
    std::lock_guard lock(mutex_);
    auto found = parked_.find(number);
    if (found == parked_.end()) return;
    taken = std::move(found->second);
    parked_.erase(found);
  }
  timers().cancel(taken.timer);
  attempt(taken.one);
}

void channel::on_link_up(const link_session_ptr&) {
  std::vector<std::uint64_t> numbers;
  {
    std::lock_guard lock(mutex_);
    for (const auto& [number, parked] : parked_) numbers.push_back(number);
  }
  for (auto number : numbers) unpark(number);
}

void channel::on_link_down(const error& why) {
  requester_.fail_all({errc::unavailable, why.message, {}});
  const auto trouble = link_->last_trouble();
  if (trouble.is_refused) on_link_up(nullptr);  // ends the parked calls with the refusal
}

void channel::on_failure(const call_ptr& one, std::uint64_t generation, const error& failure) {
  if (failure.code == errc::not_leader) {
    if (link_->aim() != link_aim::leader) return finish(one, failure);  // this link stays where it is
    link_->on_not_leader(generation, failure.field);
  }
  if (failure.field == request_type_field)
    return finish(one, error{failure.code, "the node is older than this program: " + failure.message, {}});
  // The node answers, but its file store does not. Transfers retry by themselves, and say why they wait.
  if (failure.field == "files.store") return finish(one, failure);
  if (failure.code == errc::unavailable && failure.field == call_id_header) {
    // The try was too old. Only the origin of a call knows that it is still waiting, and may send a newer one.
    if (is_forwarded(one->identity)) return finish(one, failure);
    one->identity.clear_sent_unix_ms();
  }
  // That can last long, so a gateway lets its caller decide whether to wait.
  if (is_task_busy(failure) && (one->may_repeat == repeat::never || is_forwarded(one->identity)))
    return finish(one, failure);
  const bool is_refused = is_refused_for_now(failure) || is_task_busy(failure);
  if (!is_refused && !is_interruption(failure.code)) return finish_refused(one, failure);
  if (!is_refused && one->may_repeat == repeat::never) {
    return finish(one, error{errc::unavailable,
                             "the request was sent, but the response was lost (" + failure.message +
                                 "): it may or may not have taken effect, so it was not retried",
                             {}});
  }
  if (!is_refused) one->has_unanswered_try = true;
  if (!is_refused && one->was_answer_lost) *one->was_answer_lost = true;
  const error before = std::exchange(one->last, failure);
  const auto now = steady_clock::now();
  // The link sees to it that a follower is not asked again in a hurry.
  const bool is_at_once = failure.code == errc::deadline_exceeded || failure.code == errc::not_leader;
  const auto pause = is_at_once ? milliseconds{0} : retry_pause(one->tries);
  if (now + pause >= (is_refused ? std::min(one->deadline, one->refused_until) : one->deadline)) {
    error ending = expired(*one);
    // The last try may have had too little time to show the cause.
    if (ending.code == errc::deadline_exceeded && before.code != errc::none && before.code != ending.code)
      ending.message += " (the try before: " + before.message + ")";
    return finish(one, ending);
  }
  if (!link_->current()) return park(one);
  timers().at(now + pause, later(one, &channel::attempt));
}

void channel::finish(const call_ptr& one, result<caf::message> outcome) {
  call_ptr next;
  if (!one->is_outside_window) {
    std::lock_guard lock(mutex_);
    if (queue_.empty()) {
      --in_flight_;
    } else {
      next = std::move(queue_.front());
      queue_.pop_front();
    }
  }
  one->done(std::move(outcome));
  one->done = nullptr;
  if (next) start_next(std::move(next));
}

void channel::start_next(call_ptr next) {
  std::unique_lock lock(mutex_);
  next_.push_back(std::move(next));
  if (is_starting_) return;
  is_starting_ = true;
  while (!next_.empty()) {
    const auto one = std::move(next_.front());
    next_.pop_front();
    lock.unlock();
    attempt(one);
    lock.lock();
  }
  is_starting_ = false;
}

}  // namespace hive
