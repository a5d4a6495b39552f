#include "actors/front/read_pool.hpp"

#include <future>
#include <system_error>

#include <caf/io/middleman.hpp>

#include "actors/front/basp_bridge.hpp"

namespace hive {
namespace {

/// A thread makes answers faster than the network's thread takes them, and only that one sees who is congested. So many
/// bytes it may be ahead.
constexpr std::size_t ahead_bytes_max = 4U << 20U;

void await_network_turn(caf::actor_system& system) {
  const auto turn = std::make_shared<std::promise<void>>();
  const auto taken = turn->get_future();
  // A turn sends, and notes congestion, after its jobs. The second job belongs to the next turn.
  auto& loop = system.middleman().backend();
  loop.post([&loop, turn] { loop.post([turn] { turn->set_value(); }); });
  taken.wait_for(std::chrono::seconds{1});  // not for ever: it may be the thread that ends this pool
}

}  // namespace

read_pool::caller read_pool::caller_of(caf::local_actor& facade, service_context& context) {
  return {&context, facade.name(), facade.current_sender(), facade.current_message_id().response_id()};
}

void read_pool::caller::reply(caf::message content) const {
  // Not by a promise of CAF: that looks into its actor, which goes on meanwhile.
  if (asker) attempt_to(facade, [&] { asker->enqueue(nullptr, reply_id, std::move(content), nullptr); });
}

std::size_t read_pool::job::run() const try {
  const bool is_remote = asker && asker->node() != asker->home_system->node();
  // Asked now, and not when the request came: thousands of requests come before the first answer is made.
  if (is_remote && !context->processes->takes_answers(wire_id_of(*asker->home_system, asker->node()))) {
    const error why{errc::resource_exhausted, "this client has too many unread responses: try again soon", {}};
    reply(caf::make_message(refuse(*context, facade, why)));
    return 0;
  }
  made_answer made = read();
  if (!made.content.empty()) reply(std::move(made.content));
  return is_remote ? made.bytes : 0;
} catch (...) {
  reply(caf::make_message(make_error(describe_exception(facade))));
  return 0;
}

read_pool::~read_pool() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  for (auto& thread : threads_) thread.join();
  for (const job& left : waiting_) left.reply(caf::make_message(make_error(node_is_stopping())));
}

caf::error read_pool::submit(caller asking, std::function<made_answer()> read) {
  service_context& context = *asking.context;
  job next{std::move(asking), std::move(read)};
  std::unique_lock lock(mutex_);
  if (!depth_) depth_ = context.mailboxes.open(std::string(next.facade) + "_" + name_);
  if (waiting_.size() >= waiting_max_)
    return refuse(context, next.facade, {errc::resource_exhausted, "too many reads are waiting: try again soon", {}});
  if (busy_ + waiting_.size() >= threads_.size() && threads_.size() < context.reader_threads) {
    try {
      threads_.emplace_back([this] { work(); });
    } catch (const std::system_error&) {
      // The system allows no more: those that there are do it, or the facade itself.
    }
  }
  if (threads_.empty()) {
    next.run();
    return {};
  }
  waiting_.push_back(std::move(next));
  *depth_ = waiting_.size();
  lock.unlock();
  changed_.notify_one();
  return {};
}

void read_pool::work() {
  std::unique_lock lock(mutex_);
  for (std::size_t ahead_bytes = 0;;) {
    changed_.wait(lock, [this] { return is_stopping_ || !waiting_.empty(); });
    if (is_stopping_) return;
    const job next = std::move(waiting_.front());
    waiting_.pop_front();
    *depth_ = waiting_.size();
    ++busy_;
    lock.unlock();
    ahead_bytes += next.run();
    if (ahead_bytes > ahead_bytes_max) {
      attempt_to(next.facade, [&] { await_network_turn(*next.asker->home_system); });
      ahead_bytes = 0;
    }
    lock.lock();
    --busy_;
  }
}

}  // namespace hive
