#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "wire/gate/acceptor/acceptor.hpp"
#include "wire/gate/acceptor/frame_timer.hpp"
#include "wire/gate/acceptor/log_limit.hpp"
#include "wire/gate/relay/relay.hpp"
#include "wire/gate/streams/file_watch.hpp"
#include "wire/gate/streams/tls_context.hpp"

namespace hive::gate {

/// What acceptor does on its host's thread. Only order() and context() may be called from others.
class acceptor_loop {
 public:
  using clock = std::chrono::steady_clock;

  static constexpr std::uint32_t order_stop = 1;
  static constexpr std::uint32_t order_reload = 2;
  static constexpr std::uint32_t order_close_listener = 4;

  /// Owns the listener from now on. `context`: null without TLS.
  static result<std::unique_ptr<acceptor_loop>> make(acceptor_options options,
                                                     std::shared_ptr<const tls_context> context, int listener);
  ~acceptor_loop();
  acceptor_loop(const acceptor_loop&) = delete;
  acceptor_loop& operator=(const acceptor_loop&) = delete;

  /// Readable while there is something to do.
  [[nodiscard]] int descriptor() const { return poll_; }
  /// Does a bounded part of it. False: it has stopped, and all connections have ended.
  bool turn();
  void order(std::uint32_t what);
  [[nodiscard]] std::shared_ptr<const tls_context> context() const;

 private:
  enum class stage : std::uint8_t {
    silent,    // has said nothing; holds no TLS yet
    shaking,   // shows who it is: TLS handshake, or greeting
    greeting,  // is one of those that are served; its first frame has not come
    joined     // BASP has it
  };
  using connection_id = std::uint64_t;

  struct connection {
    connection_id id = 0;
    stage where = stage::silent;
    int socket = -1;  // while silent; then the stream owns it
    std::string address;
    clock::time_point deadline;           // until it is joined
    std::unique_ptr<byte_stream> stream;  // while shaking
    std::unique_ptr<relay> traffic;       // after that
    identity who;
    std::string subject;
    std::optional<basp::node_key> claimed;
    bool is_queued = false;
    bool is_congested = false;  // as the table of peers has it
    std::uint32_t large_bytes = 0;
    // What the last sweep saw, and since when it has been so.
    struct {
      std::uint64_t received = 0, sent = 0, frames = 0;
      clock::time_point received_at, sent_at;
      frame_timer frame;
    } seen;
  };

  acceptor_loop(acceptor_options options, std::shared_ptr<const tls_context> context, int listener);

  // The loop.
  bool dispatch();
  void on_basp_ready(connection_id id);
  void on_orders();
  void work_queues();
  void finish_all();
  void ask_for_turn() const;
  void note_congestion(connection& one, bool is_congested) const;
  connection* find(connection_id id);
  bool watch(int socket, std::uint64_t key, std::uint32_t events, int operation) const;
  void set_listening(bool is_listening);

  // The life of a connection.
  void accept_some();
  void on_accept_failure(int reason);
  void add(int socket, std::string address);
  void on_event(connection& one);
  void on_first_byte(connection& one);
  result<std::unique_ptr<byte_stream>> make_stream(int socket) const;
  void shake(connection& one);
  void admit(connection& one);
  void step(connection& one);
  bool join(connection& one);
  void deny(connection& one, const denied_message& denied);
  bool is_within_budget(connection& one);
  void enqueue(connection& one);
  void end(connection& one, const ending& why);
  void forget(connection& one);

  // Now and then.
  void sweep();
  [[nodiscard]] ending find_overdue(connection& one, clock::time_point now) const;
  void load_files();
  void report_connections();
  [[nodiscard]] bool may_log();
  [[nodiscard]] bool is_full() const { return admitted_ >= options_.limits.connections_max; }

  acceptor_options options_;
  mutable std::mutex context_mutex_;  // other threads read it; only this one writes it
  std::shared_ptr<const tls_context> context_;
  int listener_;
  int poll_;
  int wake_;
  int sweep_timer_;
  std::atomic<std::uint32_t> orders_{0};
  bool is_stopping_ = false;
  bool is_listening_ = true;
  std::optional<clock::time_point> shortage_at_;  // the last time that there were no descriptors
  connection_id next_id_;
  std::map<connection_id, connection> connections_;
  std::set<connection_id> pending_;  // in the order of their coming
  std::size_t admitted_ = 0;         // greeting or joined
  std::deque<connection_id> shaking_;
  std::deque<connection_id> busy_;
  std::uint64_t large_bytes_ = 0;
  clock::time_point now_;
  std::optional<file_watch> files_;
  log_limit log_limit_;
};

}  // namespace hive::gate
