#include "client/network/requester.hpp"

#include <condition_variable>
#include <optional>
#include <vector>

#include <caf/actor_cast.hpp>
#include <caf/actor_companion.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/scoped_execution_unit.hpp>
#include <caf/spawn_options.hpp>
#include <caf/system_messages.hpp>

#include "wire/messages/message_types.hpp"
#include "wire/messages/network_loop.hpp"

namespace hive {
namespace {

/// With more requests than this on their way, the network thread sends them, so that they share system calls.
constexpr std::size_t lone_requests_max = 4;

}  // namespace

struct requester::state {
  struct pending {
    reply_callback done;
    timer_queue::timer_id timer = 0;
  };
  struct leaving {
    state& of;
    ~leaving() { of.leave(); }
  };

  state(std::shared_ptr<runtime> shared, push_callback push, down_callback down)
      : shared_runtime(std::move(shared)), on_push(std::move(push)), on_down(std::move(down)) {}

  /// Takes the request out of the table; an empty callback if it is answered already.
  reply_callback take(request_number number) {
    std::unique_lock lock(mutex);
    auto found = requests.find(number);
    if (found == requests.end()) return {};
    pending taken = std::move(found->second);
    requests.erase(found);
    lock.unlock();
    shared_runtime->timers().cancel(taken.timer);
    return std::move(taken.done);
  }

  /// False: closed, no callback may run.
  bool enter() {
    const std::lock_guard lock(mutex);
    if (!is_closed) ++running;
    return !is_closed;
  }
  void leave() {
    const std::lock_guard lock(mutex);
    if (--running == 0) is_idle.notify_all();
  }

  void answer(request_number number, result<caf::message> reply) {
    if (!enter()) return;
    const leaving at_end{*this};
    if (auto done = take(number)) done(std::move(reply));
  }

  void receive(caf::message_id id, caf::message content) {
    if (!enter()) return;
    const leaving at_end{*this};
    if (id.is_response()) {
      const request_number number = id.request_id().integer_value();
      if (content.match_elements<caf::error>())
        answer(number, to_error(content.get_as<caf::error>(0)));
      else
        answer(number, std::move(content));
      return;
    }
    if (content.match_elements<caf::down_msg>()) {
      if (on_down) on_down(content.get_as<caf::down_msg>(0).source);
      return;
    }
    if (on_push) on_push(std::move(content));
  }

  std::shared_ptr<runtime> shared_runtime;
  push_callback on_push;
  down_callback on_down;
  std::mutex mutex;
  std::condition_variable is_idle;
  std::size_t running = 0;  // callbacks
  bool is_closed = false;
  std::map<request_number, pending> requests;
  request_number next_number = 1;
};

requester::requester(std::shared_ptr<runtime> shared, push_callback on_push, down_callback on_down)
    : runtime_(shared), state_(std::make_shared<state>(std::move(shared), std::move(on_push), std::move(on_down))) {}

requester::~requester() {
  fail_all({errc::unavailable, "the client was closed", {}});
  for (const auto& companion : {host_companion_, network_companion_}) {
    if (!companion) continue;
    caf::scoped_execution_unit context(&companion.home_system());
    caf::actor_cast<caf::actor_companion*>(companion)->cleanup(caf::error{}, &context);
  }
}

caf::actor requester::companion_for(const caf::strong_actor_ptr& peer) {
  const bool is_at_host = peer->home_system == runtime_->host_system();
  const std::lock_guard lock(state_->mutex);
  caf::actor& companion = is_at_host ? host_companion_ : network_companion_;
  if (companion) return companion;
  companion = (is_at_host ? *peer->home_system : runtime_->system()).spawn<caf::actor_companion, caf::hidden>();
  // Weak: the companion may be delivering on another thread while the requester is destroyed.
  caf::actor_cast<caf::actor_companion*>(companion)->on_enqueue(
      [weak = std::weak_ptr<state>(state_), &shared = *runtime_](caf::mailbox_element_ptr element) {
        // The sender is not kept: a reference in a queue could outlive a node's actor system.
        auto receive = [weak, id = element->mid, content = element->move_content_to_message()]() mutable {
          if (const auto self = weak.lock()) self->receive(id, std::move(content));
        };
        if (shared.host_system() != nullptr) return shared.post(std::move(receive));
        // At once, unless an actor of this process says it: that one has other things to do.
        shared.system().middleman().backend().dispatch(
            [receive = std::move(receive)]() mutable { run_callback(std::ref(receive)); });
      });
  return companion;
}

void requester::enqueue(const caf::strong_actor_ptr& to, caf::message_id id, caf::message content) {
  to->enqueue(caf::actor_cast<caf::strong_actor_ptr>(companion_for(to)), id, std::move(content),
              to->home_system == runtime_->host_system() ? runtime_->host_unit() : nullptr);
}

requester::request_number requester::request(const caf::strong_actor_ptr& to, caf::message content,
                                             steady_time deadline, reply_callback done) {
  request_number number = 0;
  {
    std::lock_guard lock(state_->mutex);
    number = state_->next_number++;
    state_->requests.emplace(number, state::pending{std::move(done), 0});
  }
  auto timer = runtime_->timers().at(deadline, [weak = std::weak_ptr<state>(state_), number] {
    if (auto self = weak.lock())
      self->answer(number, error{errc::deadline_exceeded, "timed out waiting for a response", {}});
  });
  bool is_pending = false;
  bool is_lone = false;
  {
    std::lock_guard lock(state_->mutex);
    auto found = state_->requests.find(number);
    is_pending = found != state_->requests.end();
    if (is_pending) found->second.timer = timer;
    is_lone = state_->requests.size() <= lone_requests_max;
  }
  std::optional<send_scope> sending;
  if (is_lone && to->home_system != runtime_->host_system()) sending.emplace();
  if (is_pending) enqueue(to, caf::make_message_id(number), std::move(content));
  return number;
}

void requester::send(const caf::strong_actor_ptr& to, caf::message content) {
  enqueue(to, caf::make_message_id(), std::move(content));
}

void requester::monitor(const caf::strong_actor_ptr& peer) {
  caf::actor_cast<caf::actor_companion*>(companion_for(peer))->monitor(caf::actor_cast<caf::actor>(peer));
}

void requester::fail(request_number number, const error& failure) {
  const auto held = state_;  // the callback may end this requester
  held->answer(number, failure);
}

void requester::close(const error& failure) {
  fail_all(failure);
  std::unique_lock lock(state_->mutex);
  state_->is_closed = true;
  state_->is_idle.wait(lock, [this] { return state_->running == 0; });
}

void requester::fail_all(const error& failure) {
  const auto held = state_;  // a callback may end this requester
  std::vector<request_number> numbers;
  {
    std::lock_guard lock(held->mutex);
    for (const auto& [number, request] : held->requests) numbers.push_back(number);
  }
  for (request_number number : numbers) held->answer(number, failure);
}

}  // namespace hive
