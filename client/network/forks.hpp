#pragma once

#include <memory>
#include <utility>

#include "base/error.hpp"

/// A forked child has none of the library's threads, locks that they may have held, and its parent's sockets. It must
/// therefore use nothing of the library: calls check is_forked_child() before they take a lock, and objects that own
/// threads or connections are not destroyed.
namespace hive {

/// Makes is_forked_child() true in the children of this process. The runtime calls it when it starts.
void watch_forks();

/// Whether this process was forked after the runtime had started. Costs one load. Thread-safe.
bool is_forked_child();

/// The failure of every call in such a process.
error forked_child_error();

/// Throws that failure as a call_error in such a process.
void refuse_forked_child();

/// Ends such a process with status 1, and says why. Call it after a handler: a child that returns from one would
/// otherwise report its parent's task over its parent's connection.
void end_forked_child();

/// Like std::make_shared, but a forked child never destroys the object.
template <class T, class... Arguments>
std::shared_ptr<T> make_shared_in_parent(Arguments&&... arguments) {
  const auto destroy = [](const T* object) {
    if (!is_forked_child()) delete object;
  };
  return {new T(std::forward<Arguments>(arguments)...), destroy};
}

}  // namespace hive
