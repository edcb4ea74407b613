FROM busybox
CMD ["sh", "-c", "echo \"rendered $FILE\""]
