#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "actors/entries/entry_result.hpp"
#include "actors/writer/member_room.hpp"
#include "base/errc.hpp"
#include "core/tables/table.hpp"

namespace hive {

/// What a cycle has changed.
enum class cycle_changes : std::uint8_t {
  none,
  derived,  // what follows from entries that are durable: it need not be on disk when others hear of it
  original,
};

/// What puts entries into order: a node alone (sole_writer) and a member of a cluster (replicator) do it differently,
/// and nothing above knows which it is. Called by the writer, in this order in each cycle.
class ordering {
 public:
  virtual ~ordering() = default;

  /// In the cycle's transaction, before an entry of this node: what has come from others, and what is due. May apply
  /// entries.
  virtual void begin(core::table_transaction& tables) = 0;
  /// Whether an entry of this node would be taken now. Asked before anything of it is executed.
  [[nodiscard]] virtual bool takes_entry() const = 0;
  /// An entry holds no more, but for a single request that is larger.
  [[nodiscard]] virtual std::uint64_t entry_bytes_max() const = 0;
  /// A larger one is refused.
  [[nodiscard]] virtual std::uint64_t request_bytes_max() const { return std::numeric_limits<std::uint64_t>::max(); }
  /// The newest level of the rules that all who apply the log know; 0: not known.
  [[nodiscard]] virtual std::uint32_t known_rules() const = 0;
  /// An entry was made and executed: gives it its place. It is committed now or in a later cycle.
  virtual void submit(core::table_transaction& tables) = 0;
  virtual cycle_changes end() = 0;

  /// The cycle is committed. First what others wait for goes out; then the writer answers and hands out work; then the
  /// rest.
  virtual void send() = 0;
  virtual void release() = 0;
  /// Or nothing of the cycle has happened: these requests wait for an answer.
  virtual void fail(const error& why, std::vector<pending_write>&& writes) = 0;

  /// Another node may soon take the new work for which this one has no room.
  [[nodiscard]] virtual bool may_find_room() const { return false; }
  /// The room of the fullest other member without which nothing can be committed, if it is known.
  [[nodiscard]] virtual std::optional<member_room> followers_room() const { return std::nullopt; }
  /// New work must wait until a member has caught up after its snapshot, which frees the log.
  [[nodiscard]] virtual bool waits_for_snapshot() const { return false; }
  /// Workers have their sessions here, and timers are driven here.
  [[nodiscard]] virtual bool serves() const = 0;
};

}  // namespace hive
