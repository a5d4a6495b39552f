#include "http_api/token_watch.hpp"

#include <utility>

#include "http_api/requests/problem.hpp"

namespace hive::gateway {
namespace {

constexpr std::chrono::milliseconds look_interval{1'000};

}  // namespace

void token_watch::start() {
  timers_.after(look_interval, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->look();
    self->start();
  });
}

void token_watch::add(const credential& token, const http::exchange_ptr& request) {
  const std::lock_guard lock(mutex_);
  requests_[token].push_back(request);
}

result<void> token_watch::check(const credential& token) const {
  if (const auto* const grant = std::get_if<jwt_grant_ptr>(&token)) return (*grant)->check();
  if (const auto* const shown = std::get_if<task_token>(&token)) {
    const auto task = verify_task_token(tables_, shown->text);
    return task ? result<void>{} : task.failure();
  }
  const auto found = tables_.api_token(std::get<std::string>(token));
  return found ? result<void>{} : found.failure();
}

void token_watch::look() {
  decltype(requests_) all;
  {
    const std::lock_guard lock(mutex_);
    all.swap(requests_);
  }
  for (auto& [token, requests] : all) {
    std::erase_if(requests, [](const auto& request) { return request.expired(); });
    if (requests.empty()) continue;
    const auto valid = check(token);
    if (valid || valid.failure().code != errc::permission_denied) continue;
    for (const auto& request : requests) {
      if (const auto open = request.lock()) open->cut_off(stranger_answer(valid.failure()));
    }
    requests.clear();
  }
  const std::lock_guard lock(mutex_);
  for (auto& [token, requests] : all) {
    if (requests.empty()) continue;
    auto& list = requests_[token];
    list.insert(list.end(), std::make_move_iterator(requests.begin()), std::make_move_iterator(requests.end()));
  }
}

}  // namespace hive::gateway
