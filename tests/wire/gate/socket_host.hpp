#pragma once

#include <functional>
#include <memory>
#include <thread>
#include <utility>

#include <sys/epoll.h>
#include <unistd.h>

#include "wire/gate/relay/socket_end.hpp"

namespace hive::gate::test {

/// Stands in for BASP's thread. The test plays BASP, on a socket for each connection.
class socket_host final : public basp_host {
 public:
  /// `on_joined` owns the socket.
  explicit socket_host(std::function<void(int socket)> on_joined) : on_joined_(std::move(on_joined)) {}
  ~socket_host() override { ::close(poll_); }

  void start_turns(int descriptor, std::function<bool()> turn) override {
    watch(descriptor, EPOLLIN, nullptr);
    thread_ = std::thread([this, turn = std::move(turn)] {
      for (epoll_event event{};;) {
        if (::epoll_wait(poll_, &event, 1, -1) != 1) continue;
        if (const auto* const ready = static_cast<watched_end*>(event.data.ptr)) {
          std::function{ready->on_ready}();  // a copy: the call may end the connection
        } else if (!turn()) {
          return;
        }
      }
    });
  }
  void await_last_turn() override { thread_.join(); }

  std::unique_ptr<basp_end> join(std::function<void()> on_ready) override {
    const plain_pair pair = make_plain_pair();
    auto made = std::make_unique<watched_end>(poll_, pair.ours, std::move(on_ready));
    watch(pair.ours, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, made.get());
    on_joined_(pair.theirs);
    return made;
  }

 private:
  struct watched_end final : socket_end {
    watched_end(int watching, int watched, std::function<void()> call)
        : socket_end(watched), poll(watching), socket(watched), on_ready(std::move(call)) {}
    ~watched_end() override { ::epoll_ctl(poll, EPOLL_CTL_DEL, socket, nullptr); }
    int poll;
    int socket;
    std::function<void()> on_ready;
  };

  void watch(int descriptor, std::uint32_t events, watched_end* end) const {
    epoll_event wanted{events, {.ptr = end}};
    ::epoll_ctl(poll_, EPOLL_CTL_ADD, descriptor, &wanted);
  }

  const std::function<void(int)> on_joined_;
  const int poll_ = ::epoll_create1(EPOLL_CLOEXEC);
  std::thread thread_;
};

}  // namespace hive::gate::test
