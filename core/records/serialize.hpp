#pragma once

#include <cstdint>
#include <string>

#include <google/protobuf/message_lite.h>

namespace hive::core {

/// SerializeToString() for a reused buffer: it neither clears the buffer first nor passes through the stream classes.
inline void serialize(const google::protobuf::MessageLite& message, std::string& bytes) {
  bytes.resize(message.ByteSizeLong());
  message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(bytes.data()));
}

}  // namespace hive::core
