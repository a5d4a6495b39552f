# hive::messages: what clients and nodes share: typed interfaces, message registration, CAF settings.
hive_library(messages PRECOMPILED actors SOURCES any_message.cpp basp_workarounds.cpp interfaces.cpp large_frames.cpp
             message_types.cpp network_loop.cpp protobuf_value.cpp report_advice.cpp system_config.cpp LINKS hive::base hive::proto hive::operations CAF::io)
